import Admin
import Client
import CommandSupport
import Messages
import Metadata
import MirrorCopy
import Vocabulary

/// Keeps each copy's faults in the configs of the target's topic.
/// What the target refuses to store lasts as long as this process.
final class MirrorFaultStore {
    private struct Entry {
        let name: String
        /// As of the last inventory.
        var stored: Set<MirrorFault> = []
        /// Changes that no inventory has shown yet: true for a fault that was added.
        var changes: [MirrorFault: Bool] = [:]
        var unsent: Set<MirrorFault> = []

        var faults: Set<MirrorFault> {
            stored.union(changes.keys).filter { changes[$0] ?? true }
        }
    }

    /// A config holds 32 KiB, so the faults of a larger topic do not name their partitions.
    private static let namedPartitionsMax: Int = 100
    private static let retryMs: Int64 = 1000

    private let link: MirrorLink
    private let target: MirrorCluster
    private let report: MirrorReport
    private var entries: [TopicID: Entry] = [:]
    /// A retry waits on the link, which then calls `storeDamage`.
    private var isBusy: Bool = false
    private var nextAttempt: Instant

    init(_ link: MirrorLink, report: MirrorReport) {
        (self.link, self.report, nextAttempt) = (link, report, link.now)
        target = MirrorCluster(link: link, side: .target)
        link.faults = self
    }

    /// Takes in what the target has stored.
    func observe(_ topic: MirrorInventory.Topic) {
        guard let id = topic.target?.id else { return }
        var entry = entries[id] ?? Entry(name: topic.name)
        entry.stored = topic.storedFaults
        entry.changes = entry.changes.filter { [entry] in
            entry.unsent.contains($0.key) || entry.stored.contains($0.key) != $0.value
        }
        entries[id] = entry
    }

    func faults(of id: TopicID) -> Set<MirrorFault> { entries[id]?.faults ?? [] }

    // MARK: - Changes, which `flush` sends

    func set(_ fault: MirrorFault, isPresent: Bool, in id: TopicID) {
        guard let entry = entries[id], entry.changes[fault] ?? entry.stored.contains(fault) != isPresent
        else {
            return
        }
        entries[id]?.changes[fault] = isPresent
        entries[id]?.unsent.insert(fault)
    }

    /// Replaces the topic's faults of this kind.
    func set(_ kind: MirrorFault.Kind, partitions: [Int32], of topic: MirroredTopic) {
        let wanted = Set(partitions.map { Self.fault(kind, $0, of: topic) })
        for fault in faults(of: topic.targetID).filter({ $0.kind == kind }).union(wanted) {
            set(fault, isPresent: wanted.contains(fault), in: topic.targetID)
        }
    }

    /// For a promotion, after which no mirror would remove them.
    func removeTransientFaults(of id: TopicID) {
        for fault in faults(of: id) where !fault.kind.isPermanent { set(fault, isPresent: false, in: id) }
    }

    /// Notes the state of the running copies.
    func update(from copies: [PartitionCopy]) {
        for copies in Dictionary(grouping: copies, by: \.topic.targetID).values {
            let topic = copies[0].topic
            set(.lostEnd, partitions: copies.filter(\.hasLostEnd).map(\.place.partition), of: topic)
            // Only a comparison of all the suspect logs ends this fault.
            if copies.contains(where: { $0.repair == .verified }),
                copies.allSatisfy({ $0.repair ?? .verified == .verified })
            {
                set(.missedTombstones, partitions: [], of: topic)
            }
            let blocked = copies.filter(\.isBlocked).map(\.place.partition)
            // A copy that has just started has not met the error yet.
            if !blocked.isEmpty || copies.allSatisfy(\.isCaughtUp) {
                set(.blocked, partitions: blocked, of: topic)
            }
        }
    }

    private static func fault(_ kind: MirrorFault.Kind, _ partition: Int32, of topic: MirroredTopic)
        -> MirrorFault
    {
        let isNamed = kind == .lostEnd || topic.partitionCount <= namedPartitionsMax
        return MirrorFault(kind, partition: isNamed ? partition : nil)
    }

    // MARK: - Requests

    /// Stores the damage that copies have found. They write nothing meanwhile, because the write hides the evidence.
    func storeDamage() throws {
        guard link.copier.hasUnstoredDamage, !isBusy, link.now >= nextAttempt else { return }
        do { try flush(through: target.connection) } catch is ClientError {
            link.refreshBrokers(at: .target)
            nextAttempt = link.now.adding(milliseconds: Self.retryMs)
        }
    }

    func flush() throws { try target.retrying { try flush(through: target.connection) } }

    private func flush(through connection: MirrorConnection) throws {
        isBusy = true
        defer { isBusy = false }
        let damaged = link.copier.copies.filter { !$0.unstoredDamage.isEmpty }
        for copy in damaged {
            for kind in copy.unstoredDamage {
                let fault = Self.fault(kind, copy.place.partition, of: copy.topic)
                set(fault, isPresent: true, in: copy.topic.targetID)
            }
        }
        let changed = entries.filter { !$0.value.unsent.isEmpty }
        for (id, entry) in changed.sorted(by: { $0.value.name < $1.value.name }) {
            for request in Self.requests(for: entry) {
                guard let result = try connection.call(request).responses.first(where: { $0.errorCode != 0 })
                else { continue }
                try refused(.of(result.errorCode), result.errorMessage, of: entry)
                break
            }
            entries[id]!.unsent.subtract(entry.unsent)
        }
        link.damageWasStored(of: damaged)
    }

    /// APPEND and SUBTRACT do not overwrite what another mirror stores.
    private static func requests(for entry: Entry) -> [IncrementalAlterConfigsRequest] {
        func change(_ operation: ConfigAlteration.Operation, _ name: String, _ value: String)
            -> IncrementalAlterConfigsRequest
        {
            var request = AdminRequests.alterTopicConfigs(entry.name, set: [(name, value)], delete: [])
            request.resources[0].configs[0].configOperation = operation.rawValue
            return request
        }
        var requests: [IncrementalAlterConfigsRequest] = []
        for isAdded in [true, false] {
            let items = entry.unsent.filter { entry.changes[$0] == isAdded }.map(\.description).sorted()
            if items.isEmpty { continue }
            requests.append(
                change(isAdded ? .append : .subtract, MirrorConfig.faults, items.joined(separator: ",")))
        }
        return requests
    }

    private func refused(_ code: ErrorCode, _ message: String?, of entry: Entry) throws {
        // The topic has been deleted.
        if code == .unknownTopicOrPartition { return }
        if code.isRetriable { throw ClientError.broker(code, message) }
        report.warnOnce(
            "the target does not store what the mirror has checked, so 'mirror status' and 'mirror promote' may not "
                + "show a copy's faults: \(brokerProblem(code, message, needs: "alter-configs on the topics"))"
        )
    }
}
