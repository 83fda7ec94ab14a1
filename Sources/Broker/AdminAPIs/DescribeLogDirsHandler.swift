import BrokerRuntime
import Messages
import Requests
import Replicas
import Vocabulary

/// DescribeLogDirs (35): the replicas in each log directory, and their sizes. Source: KIP-113, KIP-827.
struct DescribeLogDirsHandler: APIHandler {
    let inventory: LogDirectoryInventory

    static func accesses(of request: DescribeLogDirsRequest, version: Int16) -> [Access] {
        [Access(.describe, .cluster)]
    }

    static func route(_ request: DescribeLogDirsRequest, with router: Router) -> Route<
        DescribeLogDirsRequest
    > {
        router.intendedBroker.map { Route(to: $0) } ?? Route(rejecting: .brokerNotAvailable)
    }

    func handle(_ request: DescribeLogDirsRequest, _ reply: Reply<DescribeLogDirsResponse>) {
        let wanted = request.topics?.reduce(into: [ExactText: Set<Int32>]()) {
            $0[$1.topic.exact, default: []].formUnion($1.partitions)
        }
        var response = DescribeLogDirsResponse()
        response.results = inventory.describe(wanted).map { directory in
            var result = DescribeLogDirsResponse.DescribeLogDirsResult()
            result.logDir = directory.path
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
        _ name: String, _ partitions: [DescribeLogDirsResponse.DescribeLogDirsPartition]
    ) -> DescribeLogDirsResponse.DescribeLogDirsTopic {
        var topic = DescribeLogDirsResponse.DescribeLogDirsTopic()
        (topic.name, topic.partitions) = (name, partitions)
        return topic
    }

    private static func partition(_ replica: LogDirectoryInventory.Replica)
        -> DescribeLogDirsResponse.DescribeLogDirsPartition
    {
        var partition = DescribeLogDirsResponse.DescribeLogDirsPartition()
        (partition.partitionIndex, partition.partitionSize) = (replica.index, replica.bytes)
        (partition.remoteBytes, partition.uploadLagBytes, partition.offsetsToDownload) =
            replica.remote ?? (-1, -1, -1)
        return partition
    }
}

extension DescribeLogDirsResponse: ErrorCodeResponse {}
