import BrokerRuntime
import Messages
import Metadata
import Requests
import Replicas
import Vocabulary

/// DescribeRestorePoints (9009): lists the restore points at a location, or describes one with its topics.
struct DescribeRestorePointsHandler: AnyBrokerHandler {
    private typealias Response = DescribeRestorePointsResponse

    let loop: ControlEnvironment

    /// It uses the broker's credentials at a location of the caller's choice.
    static func accesses(of request: DescribeRestorePointsRequest, version: Int16) -> [Access] {
        [Access(.alter, .cluster), .clusterAction]
    }

    func handle(
        _ request: DescribeRestorePointsRequest, _ reply: Reply<DescribeRestorePointsResponse>
    ) {
        func respond(_ result: Result<[PointCatalogue.Entry], MetadataError>) {
            var response = Response()
            switch result {
            case .success(let entries): response.points = entries.map(Self.describe)
            case .failure(let error):
                (response.errorCode, response.errorMessage) = (error.code.rawValue, error.message)
            }
            reply.send(response)
        }
        do {
            let (catalogue, history) = (
                try PointCatalogue(at: request.url, loop: loop, completion: respond),
                request.history == .zero ? nil : request.history
            )
            if request.listsAll { return catalogue.list(history: history) }
            catalogue.describe(
                history: history, name: request.point,
                at: request.timestamp < 0 ? nil : Timestamp(milliseconds: request.timestamp),
                topic: request.topic)
        } catch {
            respond(.failure(error))
        }
    }

    private static func describe(_ entry: PointCatalogue.Entry) -> Response.DescribedPoint {
        var point = Response.DescribedPoint()
        (point.clusterId, point.history, point.name, point.timestamp) = (
            entry.clusterID, entry.history, entry.name, entry.time.milliseconds
        )
        (point.topicCount, point.remoteBytes) = (Int32(entry.topicCount), entry.remoteBytes)
        (point.partitionsBehind, point.isExpired) = (Int32(entry.partitionsBehind), entry.isExpired)
        (point.warnings, point.topics) = (entry.warnings, entry.topics.map(describe))
        return point
    }

    private static func describe(_ stored: PointCatalogue.Topic) -> Response.PointTopic {
        var topic = Response.PointTopic()
        (topic.name, topic.topicId, topic.replicationFactor) = (
            stored.name, stored.id, Int16(clamping: stored.replicationFactor)
        )
        topic.configs = stored.configs.map { name, value in
            var config = Response.PointConfig()
            (config.name, config.value) = (name, value)
            return config
        }
        topic.partitions = stored.logs.map { log in
            var partition = Response.PointPartition()
            (partition.startOffset, partition.endOffset) = (log.start.value, log.requiredEnd.value)
            partition.remoteBytes = log.manifest?.byteCount ?? 0
            partition.firstSegmentTimestamp = log.manifest?.firstTime ?? -1
            partition.newestTimestamp = log.manifest?.newestTime ?? -1
            return partition
        }
        return topic
    }
}

extension DescribeRestorePointsResponse: ErrorCodeResponse {}
