import Admin
import Client
import ClientRuntime
import CommandSupport
import Messages
import MirrorCopy
import Vocabulary

/// Copies committed offsets.
final class MirrorGroups {
    typealias Offsets = [TopicPartition: MirroredOffset]

    struct Group {
        let name: String
        let hasMembersAtSource: Bool
        let wasJoinedOnTarget: Bool
        /// The source's offsets in the mirrored partitions.
        let offsets: Offsets
        /// Partitions in which the target's offset is later, and stays.
        var aheadOnTarget: [TopicPartition] = []
        /// Why the target's offsets are not up to date.
        var problem: String?
    }

    private struct Listed {
        let coordinator: BrokerID
        let hasMembers: Bool
        let wasJoined: Bool
    }

    private let source: MirrorCluster
    private let target: MirrorCluster
    let filter: NameFilter
    /// The offsets that the target is known to have from the source.
    private var copied: [ExactText: Offsets] = [:]

    /// The source's selected share groups as of the last `copy`, sorted.
    private(set) var shareGroups: [(name: String, hasMembers: Bool)] = []

    /// The source is older than Kafka 2.6, and does not list the states of its groups.
    private(set) var hidesMembers: Bool = false

    /// `mirror promote` waits longer than this before its last commit, so a running mirror cannot overwrite that.
    static let staleAfterMs: Int64 = 1500

    init(_ link: MirrorLink, selecting filter: NameFilter) {
        (source, target, self.filter) = (
            MirrorCluster(link: link, side: .source), MirrorCluster(link: link, side: .target), filter
        )
    }

    /// - Parameter ends: the partitions to copy offsets of, each with the end of its copy.
    /// - Parameter isFinal: waits for offsets that open transactions are about to commit.
    /// - Returns: the groups that have offsets in these partitions.
    func copy(upTo ends: [TopicPartition: Int64], isFinal: Bool) throws -> [Group] {
        if ends.isEmpty { return [] }
        if isFinal { try requireCoordinators() }
        let (atSource, atTarget) = (try list(source), try list(target))
        copied = copied.filter { atSource[$0.key] != nil }
        var groups: [Group] = []
        for names in atSource.keys.sorted().chunks(of: MirrorCluster.itemsPerRequest) {
            // The target is read first, to keep the time between reading the source and committing short.
            let known = names.filter { atTarget[$0] != nil }
            let current = Dictionary(
                uniqueKeysWithValues: zip(known, try offsets(of: known, target, atTarget, isStable: false)))
            let wanted = try offsets(of: names, source, atSource, isStable: isFinal)
            var commits: [(group: Int, offsets: Offsets)] = []
            for (name, all) in zip(names, wanted) {
                var group = Group(
                    name: name.text, hasMembersAtSource: atSource[name]!.hasMembers,
                    wasJoinedOnTarget: atTarget[name]?.wasJoined ?? false,
                    offsets: all.filter { ends[$0.key] != nil })
                if group.offsets.isEmpty { continue }
                var changes: Offsets = [:]
                for (place, offset) in group.offsets {
                    let old = current[name]?[place]
                    let (wanted, last) = (offset.limited(to: ends[place]!), copied[name]?[place])
                    // The source has not moved, so the target's differs by someone's choice.
                    if wanted == last, old != nil, !isFinal { continue }
                    if wanted == old { copied[name, default: [:]][place] = wanted }
                    let isOnlyMetadata = wanted != old && wanted.offset == old?.offset
                    if wanted.replaces(old, copied: last) || isOnlyMetadata && !group.wasJoinedOnTarget {
                        changes[place] = wanted
                    } else if let old, old.offset > offset.offset {
                        group.aheadOnTarget.append(place)
                    }
                }
                if !changes.isEmpty { commits.append((groups.count, changes)) }
                groups.append(group)
            }
            let outcomes = try commit(
                commits.map { (groups[$0.group].name, $0.offsets) }, atTarget, mayExpire: !isFinal)
            for (index, code) in outcomes {
                let (group, offsets) = commits[index]
                groups[group].problem = Self.problem(code)
                if code == .none { copied[groups[group].name.exact, default: [:]].merge(offsets) { $1 } }
            }
        }
        return groups
    }

    /// The committed offsets of every selected group.
    func positions(at side: MirrorCopier.Side) throws -> MirrorComparison.Positions {
        let cluster = side == .source ? source : target
        if side == .source { try requireCoordinators() }
        let listed = try list(cluster)
        var found: MirrorComparison.Positions = [:]
        for names in listed.keys.sorted().chunks(of: MirrorCluster.itemsPerRequest) {
            for (name, all) in zip(names, try offsets(of: names, cluster, listed, isStable: false)) {
                found[name] = all
            }
        }
        return found
    }

    /// ListGroups silently omits the groups whose coordinator is missing.
    private func requireCoordinators() throws {
        try source.retrying {
            if try source.metadata().topics["__consumer_offsets"]?.partitions.contains(where: {
                $0.leader == .none
            }) == true {
                throw ClientError.broker(
                    .coordinatorNotAvailable, "a partition of __consumer_offsets has no leader")
            }
        }
    }

    private func list(_ cluster: MirrorCluster) throws -> [ExactText: Listed] {
        try cluster.retrying {
            var request = MetadataRequest()
            request.topics = []
            let brokers = try cluster.call(request, versions: 2...12).brokers.map { BrokerID($0.nodeId) }
            var found: [ExactText: Listed] = [:]
            var shared: [(name: String, hasMembers: Bool)] = []
            for (broker, result) in zip(
                brokers, try cluster.attempt(brokers.map { (MessageCall(ListGroupsRequest()), .broker($0)) }))
            {
                let response = try result.get()
                guard response.errorCode == 0 else { throw ClientError.broker(.of(response.errorCode), nil) }
                for group in response.groups where filter.selects(group.groupId) {
                    let hasMembers = !["", "Empty", "Dead"].contains(group.groupState)
                    if cluster.side == .source, group.groupState.isEmpty { hidesMembers = true }
                    // Share groups keep their positions elsewhere.
                    if group.groupType.lowercased() == "share" {
                        shared.append((group.groupId, hasMembers))
                        continue
                    }
                    found[group.groupId.exact] = Listed(
                        coordinator: broker, hasMembers: hasMembers,
                        wasJoined: !group.protocolType.isEmpty)
                }
            }
            if cluster.side == .source { shareGroups = shared.sorted { $0.name.exact < $1.name.exact } }
            return found
        }
    }

    private func offsets(
        of groups: [ExactText], _ cluster: MirrorCluster, _ listed: [ExactText: Listed], isStable: Bool
    ) throws -> [Offsets] {
        var found: [ExactText: Offsets] = [:]
        var isRetry = false
        try cluster.retrying {
            defer { isRetry = true }
            let open = groups.filter { found[$0] == nil }
            let calls = try open.map { group in
                var request = OffsetFetchRequest()
                (request.groupId, request.topics, request.requireStable) = (group.text, nil, isStable)
                let broker = isRetry ? try cluster.coordinator(of: group.text) : listed[group]!.coordinator
                let call = MessageCall(request, versionMin: 2, versionMax: 7) { request, version in
                    if version < 7 { request.requireStable = false }
                }
                return (call, Cluster.Target.broker(broker))
            }
            for (group, result) in zip(open, try cluster.attempt(calls)) {
                found[group] = try Self.offsets(in: result.get(), of: group.text)
            }
        }
        return groups.map { found[$0]! }
    }

    private static func offsets(in response: OffsetFetchResponse, of group: String) throws(ClientError)
        -> Offsets
    {
        if response.errorCode == ErrorCode.groupIdNotFound.rawValue { return [:] }
        guard response.errorCode == 0 else { throw .broker(.of(response.errorCode), "group \(group)") }
        var offsets: Offsets = [:]
        for topic in response.topics {
            for part in topic.partitions {
                if part.errorCode == ErrorCode.unstableOffsetCommit.rawValue {
                    throw .broker(
                        .coordinatorLoadInProgress,
                        "an open transaction has offsets of group \(group); stop its producer")
                }
                guard part.errorCode == 0, part.committedOffset >= 0 else { continue }
                offsets[TopicPartition(topic: topic.name, partition: part.partitionIndex)] = MirroredOffset(
                    offset: part.committedOffset,
                    metadata: part.metadata ?? "")
            }
        }
        return offsets
    }

    /// - Parameter mayExpire: gives up on offsets that have become stale; the next pass reads them again.
    /// - Returns: the outcome of each commit that was sent, by its index.
    private func commit(
        _ commits: [(group: String, offsets: Offsets)], _ listed: [ExactText: Listed], mayExpire: Bool
    ) throws -> [Int: ErrorCode] {
        let expiry = mayExpire ? now().adding(milliseconds: Self.staleAfterMs) : .distantFuture
        var outcomes: [Int: ErrorCode] = [:]
        var isRetry = false
        try target.retrying {
            defer { isRetry = true }
            // Groups that the target knows need no lookup, so the others cannot make them expire.
            for isListed in [true, false] {
                let open = commits.indices.filter {
                    outcomes[$0] == nil && (!isRetry && listed[commits[$0].group] != nil) == isListed
                }
                for indices in open.chunks(of: isListed ? open.count + 1 : 10) {
                    let calls = try indices.map { index in
                        let (group, offsets) = commits[index]
                        let broker =
                            isListed ? listed[group]!.coordinator : try target.coordinator(of: group)
                        return (
                            MessageCall(Self.request(group, offsets), versionMax: 8),
                            Cluster.Target.broker(broker)
                        )
                    }
                    if now() > expiry { return }
                    for (index, result) in zip(indices, try target.attempt(calls)) {
                        let code = ErrorCode.of(
                            try result.get().topics.flatMap(\.partitions).first { $0.errorCode != 0 }?
                                .errorCode ?? 0)
                        if code.isRetriable {
                            throw ClientError.broker(code, "group \(commits[index].group)")
                        }
                        outcomes[index] = code
                    }
                }
            }
        }
        return outcomes
    }

    private static func problem(_ code: ErrorCode) -> String? {
        switch code {
        case .none: nil
        case .unknownMemberId, .illegalGeneration, .rebalanceInProgress:
            "it has members on the target, so its offsets cannot be copied"
        default: brokerProblem(code, nil, needs: "read on the group and its topics")
        }
    }

    private static func request(_ group: String, _ offsets: Offsets) -> OffsetCommitRequest {
        var request = OffsetCommitRequest()
        request.groupId = group
        request.topics = Dictionary(grouping: offsets, by: \.key.topic).map { name, entries in
            var topic = OffsetCommitRequest.OffsetCommitRequestTopic()
            topic.name = name
            topic.partitions = entries.map { place, offset in
                var part = OffsetCommitRequest.OffsetCommitRequestPartition()
                (part.partitionIndex, part.committedOffset, part.committedMetadata) = (
                    place.partition, offset.offset, offset.metadata
                )
                return part
            }
            return topic
        }
        return request
    }
}
