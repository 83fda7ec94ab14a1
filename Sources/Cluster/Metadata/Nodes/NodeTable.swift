package import Vocabulary

/// A state that does not follow from a node's registration and configuration.
package struct NodeMark: Hashable, Sendable {
    package enum Kind: Int8, Sendable {
        case maintenance
        /// The maintenance has ended, and the node has yet to get its leaderships back.
        case returning
        case lost
        case retired
    }

    package let kind: Kind
    package let since: Timestamp
    /// When a maintenance or a return ends by itself.
    package let until: Timestamp

    package init(_ kind: Kind, since: Timestamp, until: Timestamp = .none) {
        (self.kind, self.since, self.until) = (kind, since, until)
    }
}

/// The controller listener of an observer that may vote.
package struct VoterOffer: Hashable, Sendable {
    package let host: String
    package let port: UInt16

    package init(host: String, port: UInt16) { (self.host, self.port) = (host, port) }
}

/// Something that the cluster did without a command.
package struct AutomaticAction: Hashable, Sendable {
    /// Such as `voter_added`. Stable, for scripts.
    package let code: String
    package let node: BrokerID
    package let reason: String
    package fileprivate(set) var partitions: Int32
    package let time: Timestamp

    package init(
        _ code: String, node: BrokerID = .none, partitions: Int32 = 0, reason: String, at time: Timestamp
    ) {
        (self.code, self.node, self.partitions, self.reason, self.time) = (
            code, node, partitions, reason, time
        )
    }
}

/// The replicated part of the nodes' life cycle.
package struct NodeTable: Hashable, Sendable {
    package static let actionsMax: Int = 100
    private static let retiredMax: Int = 20
    /// The balancer starts a few moves at a time, which would otherwise displace all other actions.
    private static let mergeMs: Int64 = 3_600_000

    package private(set) var marks: [BrokerID: NodeMark] = [:]
    package private(set) var offers: [BrokerID: VoterOffer] = [:]
    /// The number of voters that the controller is restoring. 0 if the present number is right.
    package private(set) var wantedVoters: Int32 = 0
    /// Oldest first.
    package private(set) var actions: [AutomaticAction] = []
    package private(set) var enrollment: Enrollment = Enrollment()

    package func nodes(marked kind: NodeMark.Kind) -> [BrokerID] {
        marks.filter { $1.kind == kind }.keys.sorted()
    }

    mutating func apply(_ record: NodeRecord) {
        switch record {
        case .marked(let id, let mark):
            marks[id] = mark
            guard mark?.kind == .retired else { return }
            offers[id] = nil
            let retired = marks.filter { $1.kind == .retired }.map { ($1.since.milliseconds, $0) }
            for (_, old) in retired.sorted(by: { $0 < $1 }).dropLast(Self.retiredMax) { marks[old] = nil }
        case .offered(let id, let offer): offers[id] = offer
        case .votersWanted(let count): wantedVoters = count
        case .enrollment(let record): enrollment.apply(record)
        case .acted(let action):
            // The entry keeps its first time, so that replaying a snapshot merges nothing more.
            guard let last = actions.last, action.partitions > 0, last.code == action.code,
                last.reason == action.reason,
                action.time.milliseconds - last.time.milliseconds < Self.mergeMs
            else { return actions = actions.suffix(Self.actionsMax - 1) + [action] }
            actions[actions.count - 1].partitions = Int32(
                clamping: Int64(action.partitions) + Int64(last.partitions))
        }
    }

    /// A new process may have other roles and addresses.
    mutating func processStarted(_ id: BrokerID) {
        offers[id] = nil
        if marks[id]?.kind == .retired { marks[id] = nil }
    }

    var snapshotRecords: [MetadataRecord] {
        var records: [NodeRecord] = marks.keys.sorted().map { .marked($0, marks[$0]) }
        records += offers.sorted { $0.key < $1.key }.map { .offered($0.key, $0.value) }
        if wantedVoters > 0 { records.append(.votersWanted(wantedVoters)) }
        records += enrollment.snapshotRecords.map { .enrollment($0) }
        return (records + actions.map { .acted($0) }).map { .nodes($0) }
    }
}
