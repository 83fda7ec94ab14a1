package import BrokerRuntime
import HashTreeCollections
import Metadata
package import Partitions
package import Vocabulary

/// The coordinators, and how their keys map to partitions and their partitions to loops.
package enum CoordinatorKind: Sendable {
    case group, transaction, share

    package var topic: String {
        switch self {
        case .group: TopicName.consumerOffsets
        case .transaction: TopicName.transactionState
        case .share: TopicName.shareGroupState
        }
    }

    /// Kafka's mapping, by Java's `String.hashCode`.
    package static func partition(of key: String, count: Int32) -> Int32 {
        func hashCode(_ units: some Sequence<some BinaryInteger>) -> Int32 {
            units.reduce(0) { $0 &* 31 &+ Int32($1) }
        }
        // Transcoding costs several times the hash.
        let hash: Int32 = key.utf8Span.isKnownASCII ? hashCode(key.utf8) : hashCode(key.utf16)
        return hash == .min ? 0 : abs(hash) % max(1, count)
    }

    package static func loop(ofPartition index: Int32, loopCount: Int) -> LoopID {
        LoopID(Int(index) % loopCount)
    }
}

/// Finds the destinations for one request. Another broker is a destination only if the request's listener
/// forwards and that broker is reachable. Otherwise the local handler reports the usual error.
package struct Router {
    private let loop: LoopEnvironment
    package let context: RequestContext
    private let forwards: Bool
    private let waits: CoordinatorWaits

    init(loop: LoopEnvironment, context: RequestContext, waits: CoordinatorWaits) {
        self.waits = waits
        self.loop = loop
        self.context = context
        forwards = loop.routes.forwards(for: context.origin)
    }

    package var version: Int16 { context.version }
    package var topology: Topology { loop.topology }

    package var permissions: Permissions { loop.permissions(for: context) }
    package var hasAuthorizer: Bool { loop.hasAuthorizer }

    /// The destination for a part of the request that the sender lacks the permission for.
    /// - Parameter alternative: another permission that is sufficient.
    /// - Returns: nil if the access is allowed.
    package func denial(of access: Access, unless alternative: Access? = nil) -> Destination? {
        guard loop.hasAuthorizer else { return nil }
        if let alternative, permissions.allows(alternative) { return nil }
        return permissions.denial(of: access).map { .denied($0.rawValue) }
    }

    /// The client could not choose its broker, and has not said which one it wanted.
    package var isBrokerAmbiguous: Bool {
        forwards && context.origin.intendedBroker == nil
            && (context.origin.isHTTP || loop.routes.isShared(context.origin.listener))
    }

    package func broker(_ id: BrokerID) -> Destination {
        guard forwards, case .to(let id) = loop.routes.hop(to: id) else { return .here }
        return .broker(id)
    }

    /// For a request about "this broker". Nil if the client wanted another broker, which is unreachable.
    package var intendedBroker: Destination? {
        destination(ofBroker: context.origin.intendedBroker ?? loop.nodeID)
    }

    /// For a request that no other broker may execute. Nil if the broker is unreachable.
    package func destination(ofBroker id: BrokerID) -> Destination? {
        let destination = broker(id)
        return destination == .here && id != loop.nodeID ? nil : destination
    }

    package func leader(ofTopic name: String, partition index: Int32) -> Destination {
        guard forwards, let id = loop.topology.topicID(named: name),
            case .to(let leader) = loop.routes.hop(toLeaderOf: id, index)
        else { return .here }
        return .broker(leader)
    }

    package func coordinator(_ kind: CoordinatorKind, of key: String) -> Destination {
        guard let count = partitionCount(of: kind) else {
            waits.require(.init(kind: kind, index: nil), for: context)
            return .here
        }
        return coordinator(kind, partition: CoordinatorKind.partition(of: key, count: count))
    }

    package func coordinator(_ kind: CoordinatorKind, partition index: Int32) -> Destination {
        let leader = leader(ofTopic: kind.topic, partition: index)
        guard leader == .here, index >= 0 else { return leader }
        waits.require(.init(kind: kind, index: index), for: context)
        return destination(CoordinatorKind.loop(ofPartition: index, loopCount: loop.loopCount))
    }

    /// For the listing APIs, which clients send to every broker. A client that cannot choose its broker gets
    /// the whole cluster's list from each.
    package func allCoordinators(_ kind: CoordinatorKind) -> [Destination] {
        if let intendedBroker, intendedBroker != .here { return [intendedBroker] }
        let count = partitionCount(of: kind) ?? 0
        for case let partition? in loop.topic(of: kind)?.partitions ?? [] where partition.isLed {
            waits.require(.init(kind: kind, index: partition.id.partition), for: context)
        }
        var all = (0..<max(1, min(Int(count), loop.loopCount))).map { destination(LoopID($0)) }
        if isBrokerAmbiguous {
            all += Set((0..<count).map { leader(ofTopic: kind.topic, partition: $0) }).subtracting([.here])
                .sorted()
        }
        return all
    }

    package var allLoops: [Destination] { (0..<loop.loopCount).map { destination(LoopID($0)) } }

    private func destination(_ id: LoopID) -> Destination { id == loop.id ? .here : .loop(id.index) }

    private func partitionCount(of kind: CoordinatorKind) -> Int32? {
        loop.topic(of: kind).map { Int32($0.partitions.count) }
            ?? loop.topology.image.topic(named: kind.topic)?.partitionCount
    }
}
