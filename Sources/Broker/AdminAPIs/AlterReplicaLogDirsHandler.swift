import BrokerRuntime
import HashTreeCollections
import Messages
import Metadata
import Partitions
import Replicas
import Requests
import Vocabulary

/// AlterReplicaLogDirs (34): moves replicas between a broker's log directories. Source: KIP-113.
struct AlterReplicaLogDirsHandler: APIHandler {
    typealias Request = AlterReplicaLogDirsRequest

    let mover: LogMover

    static func accesses(of request: Request, version: Int16) -> [Access] { [Access(.alter, .cluster)] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        guard router.isBrokerAmbiguous else {
            return router.intendedBroker.map { Route(to: $0) } ?? Route(rejecting: .replicaNotAvailable)
        }
        // The request does not name its broker. Only one that has all the replicas can be meant.
        let image = router.topology.image
        var candidates: Set<BrokerID>?
        for topic in request.dirs.flatMap(\.topics) {
            guard let id = image.topicIDs[topic.name] else { continue }
            for index in topic.partitions {
                guard let state = image.partition(id, index) else { continue }
                candidates = candidates?.intersection(state.replicas) ?? Set(state.replicas)
            }
        }
        guard let candidates else { return Route(to: .here) }
        guard candidates.count == 1, let broker = candidates.first else {
            return Route(rejecting: .invalidRequest)
        }
        return router.destination(ofBroker: broker).map { Route(to: $0) }
            ?? Route(rejecting: .replicaNotAvailable)
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        response(to: request) { _, _ in error }
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        reply.send(Self.response(to: request, move: mover.move))
    }

    private static func response(
        to request: Request, move: (TopicPartition, _ path: String) -> ErrorCode
    ) -> Response {
        var results: [ExactText: [Response.AlterReplicaLogDirPartitionResult]] = [:]
        for directory in request.dirs {
            for topic in directory.topics {
                for index in Set(topic.partitions).sorted() {
                    var result = Response.AlterReplicaLogDirPartitionResult(partitionIndex: index)
                    result.errorCode =
                        move(TopicPartition(topic: topic.name, partition: index), directory.path).rawValue
                    results[topic.name.exact, default: []].append(result)
                }
            }
        }
        return Response(
            results: results.keys.sorted().map { .init(topicName: $0.text, partitions: results[$0]!) })
    }
}

extension AlterReplicaLogDirsHandler: AuditedHandler {
    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        // The results of one topic are in the order in which `response(to:move:)` made them.
        var errors = Dictionary(
            response.results.map { ($0.topicName.exact, $0.partitions.map(\.errorCode)[...]) }
        ) { first, _ in first }
        var changes: [AdminChange] = []
        for directory in request.dirs {
            let path = directory.path
            for topic in directory.topics {
                let name = topic.name
                var codes = errors.removeValue(forKey: name.exact) ?? []
                defer { errors[name] = codes }
                for index in Set(topic.partitions).sorted() {
                    guard let error = codes.popFirst() else { continue }
                    changes.append(
                        AdminChange(
                            Access(.alter, .cluster), "move \(name)-\(index) to \(path)", error: error))
                }
            }
        }
        return changes
    }
}
