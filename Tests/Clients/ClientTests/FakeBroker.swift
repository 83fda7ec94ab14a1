import Client
import Messages
import Records
import Vocabulary
import Wire

/// A broker of one topic, `t`, that does what clients may rely on: idempotence by producer id, epoch and sequence with
/// a memory of five batches, reads of whole batches. Frames in, frames out.
struct FakeBroker {
    struct Log {
        var batches: [[UInt8]] = []
        var end: Int64 = 0
        /// Last five (first sequence, record count, offset), by producer id.
        var producers: [Int64: [(first: Int32, count: Int32, offset: Int64)]] = [:]
    }
    var logs: [Log]
    var lastProducerID: Int64 = 0
    /// Codes to answer Produce with before anything is stored.
    var refusals: [ErrorCode] = []
    /// Requests seen, by API.
    var seen: [Int16] = []
    /// Offers the lowest versions only, and knows no ApiVersions 3 (KIP-511).
    var isOld = false
    var metadata: MetadataResponse?
    /// Assigns partition 0 to a share group's member, and never responds to its fetch.
    var servesQueues: Bool = false
    /// With nil, it does not respond to DescribeConfigs.
    var knowsQueueStart: Bool? = false
    var configsError: ErrorCode = .none

    init(partitions: Int) { logs = Array(repeating: Log(), count: partitions) }

    /// - Returns: the answer's frame without its length.
    mutating func answer(_ frame: [UInt8]) throws -> [UInt8]? {
        let request = try FakeRequest(frame)
        let (key, version, correlationID) = (request.key, request.version, request.correlationID)
        seen.append(key)
        switch key {
        case 18 where isOld && version > 0:
            var refusal = ApiVersionsResponse()
            refusal.errorCode = ErrorCode.unsupportedVersion.rawValue
            return withUnsafeBytes(of: correlationID.bigEndian, Array.init) + refusal.encoded(version: 0)
        case 18: return try request.reply(ApiVersionsRequest.self) { _ in versions() }
        case 3: return try request.reply(MetadataRequest.self) { _ in metadata ?? makeMetadata(partitions: Int32(logs.count)) }
        case 22:
            lastProducerID += 1
            let id = lastProducerID
            return try request.reply(InitProducerIdRequest.self) { request in
                var response = InitProducerIdResponse()
                // An empty transactional id is not none.
                if request.transactionalId == "" { response.errorCode = ErrorCode.invalidRequest.rawValue }
                response.producerId = id
                return response
            }
        case 0:
            var copy = self
            let bytes = try request.reply(ProduceRequest.self) { copy.produce($0) }
            self = copy
            return bytes
        case 1: return try request.reply(FetchRequest.self) { fetch($0) }
        case 2: return try request.reply(ListOffsetsRequest.self) { listOffsets($0) }
        case 10 where servesQueues:
            var response = FindCoordinatorResponse()
            response.coordinators = [.init()]
            response.coordinators[0].nodeId = 1
            return try request.reply(FindCoordinatorRequest.self) { _ in response }
        case 10:
            var response = FindCoordinatorResponse()
            response.nodeId = 1
            return try request.reply(FindCoordinatorRequest.self) { _ in response }
        case 24: return try request.reply(AddPartitionsToTxnRequest.self) { _ in AddPartitionsToTxnResponse() }
        case 26: return try request.reply(EndTxnRequest.self) { _ in EndTxnResponse() }
        case 32 where knowsQueueStart != nil:
            var (response, config) = (DescribeConfigsResponse(), DescribeConfigsResponse.DescribeConfigsResourceResult())
            (config.name, config.configSource) = ("share.auto.offset.reset", knowsQueueStart == true ? 8 : 5)
            response.results = [.init()]
            response.results[0].configs = [config]
            response.results[0].errorCode = configsError.rawValue
            return try request.reply(DescribeConfigsRequest.self) { _ in response }
        case 76:
            var (response, topic) = (ShareGroupHeartbeatResponse(), ShareGroupHeartbeatResponse.TopicPartitions())
            (topic.topicId, topic.partitions) = (makeMetadata(partitions: 1).topics[0].topicId, [0])
            (response.memberEpoch, response.heartbeatIntervalMs) = (1, 5000)
            response.assignment = ShareGroupHeartbeatResponse.Assignment()
            response.assignment?.topicPartitions = [topic]
            return try request.reply(ShareGroupHeartbeatRequest.self) { _ in response }
        default: return nil
        }
    }

    private func versions() -> ApiVersionsResponse {
        var response = ApiVersionsResponse()
        let ranges: [(Int16, Int16)] =
            isOld
            ? [(0, 3), (1, 4), (2, 1), (3, 0), (18, 0), (22, 0)]
            : [(0, 13), (1, 17), (2, 10), (3, 13), (10, servesQueues ? 4 : 3), (18, 4), (22, 5), (24, 3), (26, 3)]
        let queueRanges: [(Int16, Int16)] = servesQueues ? [(32, 4), (76, 1), (78, 1)] : []
        response.apiKeys = (ranges + queueRanges).map { key, max in
            var api = ApiVersionsResponse.ApiVersion()
            api.apiKey = key
            api.maxVersion = max
            return api
        }
        return response
    }

    private mutating func produce(_ request: ProduceRequest) -> ProduceResponse {
        var response = ProduceResponse()
        let refusal = refusals.isEmpty ? nil : refusals.removeFirst()
        for topic in request.topicData {
            var answer = ProduceResponse.TopicProduceResponse()
            answer.topicId = topic.topicId
            answer.name = topic.name
            for part in topic.partitionData {
                var result = ProduceResponse.PartitionProduceResponse()
                result.index = part.index
                let (error, offset) = refusal.map { ($0, -1) } ?? append(part.records ?? [], Int(part.index))
                result.errorCode = error.rawValue
                result.baseOffset = offset
                answer.partitionResponses.append(result)
            }
            response.responses.append(answer)
        }
        return response
    }

    private mutating func append(_ batch: [UInt8], _ index: Int) -> (ErrorCode, Int64) {
        guard let header = try? BatchHeader(batch.span.bytes, at: 0),
            batchChecksumHolds(batch.span.bytes, header: header)
        else { return (.corruptMessage, -1) }
        if header.isIdempotent {
            let known = logs[index].producers[header.producerID] ?? []
            if let old = known.first(where: {
                $0.first == header.baseSequence && $0.count == header.recordCount
            }) {
                return (.none, old.offset)
            }
            let expected = known.last.map { BatchPatch.advance($0.first, by: $0.count) } ?? 0
            guard header.baseSequence == expected else { return (.outOfOrderSequenceNumber, -1) }
            logs[index].producers[header.producerID] =
                known.suffix(4) + [(header.baseSequence, header.recordCount, logs[index].end)]
        }
        var batch = batch
        let base = logs[index].end
        batch.withUnsafeMutableBytes { stamp($0, baseOffset: base, leaderEpoch: 0) }
        logs[index].batches.append(batch)
        logs[index].end += Int64(header.recordCount)
        return (.none, base)
    }

    private func fetch(_ request: FetchRequest) -> FetchResponse {
        var response = FetchResponse()
        for topic in request.topics {
            var answer = FetchResponse.FetchableTopicResponse()
            answer.topicId = topic.topicId
            answer.topic = topic.topic
            for part in topic.partitions {
                var result = FetchResponse.PartitionData()
                result.partitionIndex = part.partition
                let log = logs[Int(part.partition)]
                result.highWatermark = log.end
                if part.fetchOffset < 0 || part.fetchOffset > log.end {
                    result.errorCode = ErrorCode.offsetOutOfRange.rawValue
                } else {
                    result.records =
                        log.batches.first {
                            (try? BatchHeader($0.span.bytes, at: 0)).map { $0.nextOffset > part.fetchOffset }
                                ?? false
                        } ?? []
                }
                answer.partitions.append(result)
            }
            response.responses.append(answer)
        }
        return response
    }

    private func listOffsets(_ request: ListOffsetsRequest) -> ListOffsetsResponse {
        var response = ListOffsetsResponse()
        for topic in request.topics {
            var answer = ListOffsetsResponse.ListOffsetsTopicResponse()
            answer.name = topic.name
            for part in topic.partitions {
                var result = ListOffsetsResponse.ListOffsetsPartitionResponse()
                result.partitionIndex = part.partitionIndex
                result.offset = part.timestamp == -2 ? 0 : logs[Int(part.partitionIndex)].end
                if part.timestamp >= 0 { result.offset = -1 }
                answer.partitions.append(result)
            }
            response.topics.append(answer)
        }
        return response
    }
}

extension ProduceCall.Part {
    /// The batch as it is in the frame.
    var stampedRecords: [UInt8] {
        var bytes = records
        bytes.withUnsafeMutableBytes { stamp?.write(to: $0) }
        return bytes
    }
}
