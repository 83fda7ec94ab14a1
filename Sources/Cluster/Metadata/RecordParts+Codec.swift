package import Vocabulary

// The structs inside records, version 0; some are inside commands and outcomes too. The rules of growth stand in
// `MetadataRecord+Codec.swift`.

extension TopicIDPartition {
    package func encode(to out: inout FieldWriter) {
        out.put(topic)
        out.put(partition)
    }

    package init(from input: inout FieldReader) throws(FieldError) {
        self.init(topic: try input.uuid(), partition: try input.integer(Int32.self))
    }
}

extension ConfigResource {
    func encode(to out: inout FieldWriter) {
        out.put(kind.rawValue)
        out.put(name)
    }

    init(from input: inout FieldReader) throws(FieldError) {
        self.init(try input.choice(Kind.self, "resource type"), try input.string())
    }
}

extension BrokerEndpoint {
    func encode(to out: inout FieldWriter) {
        out.put(name)
        out.put(host)
        out.put(port)
        out.put(securityProtocol)
    }

    init(from input: inout FieldReader) throws(FieldError) {
        self.init(
            name: try input.string(), host: try input.string(), port: try input.integer(UInt16.self),
            securityProtocol: try input.integer(Int16.self))
    }
}

extension FeatureRange {
    func encode(to out: inout FieldWriter) {
        out.put(name)
        out.put(min)
        out.put(max)
    }

    init(from input: inout FieldReader) throws(FieldError) {
        self.init(
            name: try input.string(), min: try input.integer(Int16.self),
            max: try input.integer(Int16.self))
    }
}

extension BrokerRegistration {
    func encode(to out: inout FieldWriter) {
        out.put(id)
        out.put(epoch)
        out.put(incarnation)
        out.put(endpoints) { $1.encode(to: &$0) }
        out.put(rack)
        out.put(directories)
        out.put(features) { $1.encode(to: &$0) }
        out.put(isFenced)
        out.put(isShuttingDown)
    }

    init(from input: inout FieldReader) throws(FieldError) {
        self.init(
            id: try input.broker(), epoch: try input.integer(Int64.self), incarnation: try input.uuid(),
            endpoints: try input.array(itemBytesMin: 6, BrokerEndpoint.init(from:)),
            rack: try input.nullableString(), directories: try input.uuids(),
            features: try input.array(itemBytesMin: 5, FeatureRange.init(from:)),
            isFenced: try input.boolean(), isShuttingDown: try input.boolean())
    }
}

extension PartitionState {
    /// Set in the recovery byte when the fields of level 2 follow. The state is also part of
    /// responses, so it cannot rely on a record's version.
    private static let extendedFlag: UInt8 = 0x80
    /// Set there when `unverifiedEpoch` follows, from level 7 on.
    private static let unverifiedFlag: UInt8 = 0x40
    /// Set there when `election` follows, from level 20 on.
    private static let electionFlag: UInt8 = 0x20
    /// Set there when `nextLeader` follows, from level 23 on.
    private static let handoverFlag: UInt8 = 0x10

    func encode(to out: inout FieldWriter) {
        out.put(replicas)
        out.put(directories)
        out.put(isr)
        out.put(eligibleLeaders)
        out.put(leader)
        out.put(lastKnownLeader)
        out.put(leaderEpoch.value)
        out.put(partitionEpoch)
        let isExtended = uncleanEpoch != nil || inSyncLimit != nil
        let flags: UInt8 = (unverifiedEpoch == nil ? 0 : Self.unverifiedFlag) | (election.reason == .none ? 0 : Self.electionFlag)
        out.put(recovery.rawValue | (isExtended ? Self.extendedFlag : 0) | (nextLeader == .none ? 0 : Self.handoverFlag) | flags)
        out.put(adding)
        out.put(removing)
        if let unverifiedEpoch { out.put(unverifiedEpoch.value) }
        if election.reason != .none { election.encode(to: &out) }
        if nextLeader != .none { out.put(nextLeader) }
        guard isExtended else { return }
        out.put(uncleanEpoch) { $0.put($1.value) }
        out.put(inSyncLimit) { $0.put($1) }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        let replicas = try input.brokers()
        let directories = try input.uuids()
        guard replicas.count == directories.count else {
            throw input.malformed("\(directories.count) directories for \(replicas.count) replicas")
        }
        let isr = try input.brokers()
        let eligible = try input.brokers()
        self.init(replicas: replicas, directories: directories, isr: isr, leader: try input.broker())
        eligibleLeaders = eligible
        lastKnownLeader = try input.broker()
        leaderEpoch = LeaderEpoch(try input.integer(Int32.self))
        partitionEpoch = try input.integer(Int32.self)
        let flags = try input.byte()
        guard let recovery = LeaderRecovery(rawValue: flags & ~(Self.extendedFlag | Self.unverifiedFlag | Self.electionFlag | Self.handoverFlag)) else {
            throw .malformed(at: input.at - 1, "\(flags) is not a valid recovery state")
        }
        self.recovery = recovery
        adding = try input.brokers()
        removing = try input.brokers()
        if flags & Self.unverifiedFlag != 0 { unverifiedEpoch = LeaderEpoch(try input.integer(Int32.self)) }
        if flags & Self.electionFlag != 0 { election = try ElectionStatus(from: &input) }
        if flags & Self.handoverFlag != 0 { nextLeader = try input.broker() }
        guard flags & Self.extendedFlag != 0 else { return }
        uncleanEpoch = try input.optional { input throws(FieldError) in LeaderEpoch(try input.integer(Int32.self)) }
        inSyncLimit = try input.optional { input throws(FieldError) in try input.integer(Int32.self) }
    }
}

extension LeaderRecovery {
    init(from input: inout FieldReader) throws(FieldError) {
        self = try input.choice(Self.self, "recovery state")
    }
}

extension PartitionChange {
    /// Which fields follow: bit 0 the leader epoch, then in the order of the lines below.
    func encode(to out: inout FieldWriter) {
        out.put(partitionEpoch)
        func bit(_ number: UInt64, _ isPresent: Bool) -> UInt64 { isPresent ? 1 << number : 0 }
        var mask = bit(0, leaderEpoch != nil) | bit(1, leader != nil) | bit(2, isr != nil) | bit(3, eligibleLeaders != nil)
        mask |= bit(4, lastKnownLeader != nil) | bit(5, recovery != nil) | bit(6, replicas != nil) | bit(7, directories != nil)
        mask |= bit(8, adding != nil) | bit(9, removing != nil) | bit(10, uncleanEpoch != nil) | bit(11, inSyncLimit != nil)
        mask |= bit(12, unverifiedEpoch != nil) | bit(13, election != nil) | bit(14, nextLeader != nil)
        out.put(varint: mask)
        if let leaderEpoch { out.put(leaderEpoch.value) }
        if let leader { out.put(leader) }
        if let isr { out.put(isr) }
        if let eligibleLeaders { out.put(eligibleLeaders) }
        if let lastKnownLeader { out.put(lastKnownLeader) }
        if let recovery { out.put(recovery.rawValue) }
        if let replicas { out.put(replicas) }
        if let directories { out.put(directories) }
        if let adding { out.put(adding) }
        if let removing { out.put(removing) }
        if let uncleanEpoch { out.put(uncleanEpoch.value) }
        if let inSyncLimit { out.put(inSyncLimit) }
        if let unverifiedEpoch { out.put(unverifiedEpoch.value) }
        election?.encode(to: &out)
        if let nextLeader { out.put(nextLeader) }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        self.init(partitionEpoch: try input.integer(Int32.self))
        let mask = try input.varint()
        guard mask < 1 << 15 else { throw input.malformed("unknown fields \(mask)") }
        if mask & 1 != 0 { leaderEpoch = LeaderEpoch(try input.integer(Int32.self)) }
        if mask & 2 != 0 { leader = try input.broker() }
        if mask & 4 != 0 { isr = try input.brokers() }
        if mask & 8 != 0 { eligibleLeaders = try input.brokers() }
        if mask & 16 != 0 { lastKnownLeader = try input.broker() }
        if mask & 32 != 0 { recovery = try LeaderRecovery(from: &input) }
        if mask & 64 != 0 { replicas = try input.brokers() }
        if mask & 128 != 0 { directories = try input.uuids() }
        if mask & 256 != 0 { adding = try input.brokers() }
        if mask & 512 != 0 { removing = try input.brokers() }
        if mask & 1024 != 0 { uncleanEpoch = LeaderEpoch(try input.integer(Int32.self)) }
        if mask & 2048 != 0 { inSyncLimit = try input.integer(Int32.self) }
        if mask & 4096 != 0 { unverifiedEpoch = LeaderEpoch(try input.integer(Int32.self)) }
        if mask & 8192 != 0 { election = try ElectionStatus(from: &input) }
        if mask & 16384 != 0 { nextLeader = try input.broker() }
    }
}
