import Admin
import Client
import CommandSupport
import Messages
import MirrorCopy
import Vocabulary

/// Copies committed offsets.
final class MirrorGroups {
    typealias Offsets = GroupOperations.Offsets

    struct Group {
        let name: String
        let hasMembersAtSource: Bool
        let wasJoinedOnTarget: Bool
        /// The source's offsets in the mirrored partitions.
        let offsets: Offsets
        /// Partitions in which the target's offset is later, and stays.
        var aheadOnTarget: [TopicPartition] = []
        /// The target's offsets that wait for the results of later records.
        var heldAt: [TopicPartition: Int64] = [:]
        /// Why the target's offsets are not up to date.
        var problem: String?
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
    /// - Parameter released: the newest offsets whose results the target has.
    /// - Parameter isFinal: waits for offsets that open transactions are about to commit.
    /// - Returns: the groups that have offsets in these partitions.
    func copy(upTo ends: [TopicPartition: Int64], released: MirrorComparison.Positions, isFinal: Bool) throws
        -> [Group]
    {
        if ends.isEmpty { return [] }
        if isFinal { try requireCoordinators(source) }
        let (atSource, atTarget) = (try list(source), try list(target))
        copied = copied.filter { atSource[$0.key] != nil }
        var groups: [Group] = []
        // The target's log starts are read only if a position is held back.
        var starts: [TopicPartition: Int64]?
        for names in atSource.keys.sorted().chunks(of: MirrorCluster.itemsPerRequest) {
            // The target is read first, to keep the time between reading the source and committing short.
            let known = names.filter { atTarget[$0] != nil }
            let current = try offsets(of: known, target, isStable: false)
            let wanted = try offsets(of: names, source, isStable: isFinal)
            var commits: [(group: Int, offsets: Offsets)] = []
            for (name, all) in wanted.sorted(by: { $0.key < $1.key }) {
                var group = Group(
                    name: name.text, hasMembersAtSource: Self.hasMembers(atSource[name]!),
                    wasJoinedOnTarget: atTarget[name]?.protocolType.isEmpty == false,
                    offsets: all.filter { ends[$0.key] != nil })
                if group.offsets.isEmpty { continue }
                var changes: Offsets = [:]
                for (place, offset) in group.offsets {
                    let old = current[name]?[place]
                    var allowed = offset.following(old, released: released[name]?[place])
                    // Before the log's start, a consumer would reset its position, by default to the end.
                    if allowed != offset, let held = (allowed ?? old)?.offset {
                        if starts == nil {
                            let view: ClusterView = try target.metadata()
                            starts = try target.offsets(
                                of: ends.keys.filter { view[$0]?.leader ?? .none != .none }.sorted(),
                                at: MirrorRequests.earliest)
                        }
                        if let start = starts?[place], start > held { allowed = offset.limited(to: start) }
                    }
                    if allowed != offset { group.heldAt[place] = max(0, (allowed ?? old)?.offset ?? 0) }
                    guard let wanted = allowed?.limited(to: ends[place]!) else { continue }
                    let last = copied[name]?[place]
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
                commits.map { (groups[$0.group].name, $0.offsets) }, mayExpire: !isFinal)
            for (index, code) in outcomes {
                let (group, offsets) = commits[index]
                groups[group].problem = Self.problem(code)
                if code == .none { copied[groups[group].name.exact, default: [:]].merge(offsets) { $1 } }
            }
        }
        return groups
    }

    /// Unlike `positions`, it leaves out the groups whose coordinator is missing.
    func sourcePositions(isStable: Bool) throws -> MirrorComparison.Positions {
        try list(source).keys.sorted().chunks(of: MirrorCluster.itemsPerRequest).reduce(into: [:]) {
            $0.merge(try offsets(of: $1, source, isStable: isStable)) { $1 }
        }
    }

    /// The committed offsets of every selected group.
    func positions(at side: MirrorCopier.Side) throws -> MirrorComparison.Positions {
        let cluster = side == .source ? source : target
        if side == .source { try requireCoordinators(source) }
        return try list(cluster).keys.sorted().chunks(of: MirrorCluster.itemsPerRequest).reduce(into: [:]) {
            $0.merge(
                try offsets(of: $1, cluster, isStable: false).mapValues { $0.filter { $0.value.offset >= 0 } }
            ) { $1 }
        }
    }

    /// Moves the target's groups back to `ends`, or to their offsets on the source.
    /// - Returns: also the groups that have offsets only on the target.
    func rewindOnTarget(to ends: [TopicPartition: Int64]) throws -> (moved: [String], unmatched: [String]) {
        try requireCoordinators(target)
        let atSource = try positions(at: .source)
        var (commits, unmatched) = ([(group: String, offsets: Offsets)](), Set<String>())
        for (group, offsets) in try positions(at: .target).sorted(by: { $0.key < $1.key }) {
            var changes: Offsets = [:]
            for (place, own) in offsets {
                guard let end = ends[place] else { continue }
                if atSource[group]?[place] == nil { unmatched.insert(group.text) }
                if case let wanted = (atSource[group]?[place] ?? own).limited(to: end),
                    wanted.offset < own.offset
                {
                    changes[place] = wanted
                }
            }
            if !changes.isEmpty { commits.append((group.text, changes)) }
        }
        for (index, code) in try commit(commits, mayExpire: false).sorted(by: { $0.key < $1.key })
        where code != .none {
            let problem = brokerProblem(code, nil, needs: "read on the group and its topics")
            throw MirrorError(
                "group \(commits[index].group) cannot be moved back on the target (\(problem)); stop its consumers, and run the command again"
            )
        }
        return (commits.map(\.group), unmatched.sorted())
    }

    /// ListGroups silently omits the groups whose coordinator is missing.
    private func requireCoordinators(_ cluster: MirrorCluster) throws {
        try cluster.retrying {
            if try Self.lacksCoordinator(cluster) {
                throw ClientError.broker(
                    .coordinatorNotAvailable, "a partition of __consumer_offsets has no leader")
            }
        }
    }

    static func lacksCoordinator(_ cluster: MirrorCluster) throws -> Bool {
        try cluster.metadata().topics["__consumer_offsets"]?.partitions.contains { $0.leader == .none }
            == true
    }

    private static func hasMembers(_ group: GroupOperations.Listed) -> Bool {
        !["", "Empty", "Dead"].contains(group.state)
    }

    /// Without the share groups, which keep their positions elsewhere.
    private func list(_ cluster: MirrorCluster) throws -> [ExactText: GroupOperations.Listed] {
        let all = try cluster.retrying {
            try cluster.connection.refresh(topics: [])
            return try cluster.groups.list().filter { filter.selects($0.id) }
        }
        cluster.connection.coordinators = Dictionary(
            all.map { (AdminRoute.group($0.id.exact), $0.coordinator) }
        ) { $1 }
        if cluster.side == .source {
            hidesMembers = hidesMembers || all.contains { $0.state.isEmpty }
            shareGroups = all.filter { $0.type == "share" }.map { ($0.id, Self.hasMembers($0)) }
        }
        return Dictionary(all.filter { $0.type != "share" }.map { ($0.id.exact, $0) }) { $1 }
    }

    private func offsets(of groups: [ExactText], _ cluster: MirrorCluster, isStable: Bool) throws
        -> [ExactText: Offsets]
    {
        var found: [ExactText: Offsets] = [:]
        try cluster.retrying {
            let open = groups.filter { found[$0] == nil }.map(\.text)
            let results = try cluster.groups.offsets(of: open, isStable: isStable, includesCleared: true)
            for group in open {
                switch results[group] ?? .failure(.malformed("no offsets of group \(group)")) {
                case .success(let offsets): found[group] = offsets
                case .failure(.broker(.groupIdNotFound, _)): found[group] = [:]
                case .failure(.broker(.unstableOffsetCommit, _)):
                    throw ClientError.broker(
                        .coordinatorLoadInProgress,
                        "an open transaction has offsets of group \(group); stop its producer")
                case .failure(let error): throw error.about("group \(group)")
                }
            }
        }
        return found
    }

    /// - Parameter mayExpire: gives up on offsets that have become stale; the next pass reads them again.
    /// - Returns: the outcome of each commit that was sent, by its index.
    private func commit(
        _ commits: [(group: String, offsets: Offsets)], mayExpire: Bool
    ) throws -> [Int: ErrorCode] {
        let expiry = mayExpire ? target.link.now.adding(milliseconds: Self.staleAfterMs) : .distantFuture
        var outcomes: [Int: ErrorCode] = [:]
        try target.retrying {
            // Groups that the target knows need no lookup, so the others cannot make them expire.
            let open = Dictionary(grouping: commits.indices.filter { outcomes[$0] == nil }) {
                target.connection.coordinators?[.group(commits[$0].group.exact)] != nil
            }
            let (known, unknown) = (open[true] ?? [], open[false] ?? [])
            for indices in [known] + unknown.chunks(of: 10) {
                for index in indices { try target.connection.coordinator(of: commits[index].group.exact) }
                if target.link.now > expiry { return }
                for (index, results) in zip(indices, try target.groups.commit(indices.map { commits[$0] })) {
                    let code = results.first { $0.error != .none }?.error ?? ErrorCode.none
                    if code.isRetriable { throw ClientError.broker(code, "group \(commits[index].group)") }
                    outcomes[index] = code
                }
            }
        }
        return outcomes
    }

    private static func problem(_ code: ErrorCode) -> String? {
        switch code {
        case .none: nil
        case .nonEmptyGroup, .rebalanceInProgress:
            "it has members on the target, so its offsets cannot be copied"
        default: brokerProblem(code, nil, needs: "read on the group and its topics")
        }
    }
}
