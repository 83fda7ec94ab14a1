import BrokerRuntime
import Messages
import Requests
import Replicas
import Vocabulary

/// DescribeLogDirs (35): the replicas in each log directory, and their sizes. Source: KIP-113, KIP-827.
struct DescribeLogDirsHandler: APIHandler {
    typealias Request = DescribeLogDirsRequest

    let inventory: LogDirectoryInventory

    static func accesses(of request: Request, version: Int16) -> [Access] { [Access(.describe, .cluster)] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        router.intendedBroker.map { Route(to: $0) } ?? Route(rejecting: .brokerNotAvailable)
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let wanted = request.topics?.reduce(into: [ExactText: Set<Int32>]()) {
            $0[$1.topic.exact, default: []].formUnion($1.partitions)
        }
        var response = Response()
        response.results = inventory.describe(wanted).map { directory in
            var result = Response.DescribeLogDirsResult(logDir: directory.path)
            guard !directory.isOffline else {
                result.errorCode = ErrorCode.kafkaStorageError.rawValue
                return result
            }
            (result.totalBytes, result.usableBytes, result.isCordoned) = (
                directory.totalBytes, directory.usableBytes, directory.isCordoned
            )
            result.topics = directory.topics.map { name, partitions in
                Self.topic(name, partitions.map { Self.partition($0) })
            }
            if let (id, lag) = directory.incoming {
                var future = Self.partition((id.partition, 0, nil))
                (future.offsetLag, future.isFutureKey) = (lag, true)
                result.topics.append(Self.topic(id.topic, [future]))
            }
            return result
        }
        reply.send(response)
    }

    private static func topic(
        _ name: String, _ partitions: [Response.DescribeLogDirsPartition]
    ) -> Response.DescribeLogDirsTopic {
        .init(name: name, partitions: partitions)
    }

    private static func partition(_ replica: LogDirectoryInventory.Replica)
        -> Response.DescribeLogDirsPartition
    {
        var partition = Response.DescribeLogDirsPartition(
            partitionIndex: replica.index, partitionSize: replica.bytes)
        (partition.remoteBytes, partition.uploadLagBytes, partition.offsetsToDownload) =
            replica.remote ?? (-1, -1, -1)
        return partition
    }
}

extension DescribeLogDirsResponse: ErrorCodeResponse {}
