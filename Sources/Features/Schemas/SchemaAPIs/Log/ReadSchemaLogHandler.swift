import BrokerRuntime
import CommitLog
import Messages
import Partitions
import Records
import Requests
import Vocabulary

/// ReadSchemaLog (9007): a broker reads committed records of `_schemas`. Unlike Fetch, it reports a high watermark
/// only if that is current, and OFFSET_OUT_OF_RANGE if the reader may have missed a tombstone.
struct ReadSchemaLogHandler: AnyBrokerHandler {
    let loop: LoopEnvironment

    static func accesses(of request: ReadSchemaLogRequest, version: Int16) -> [Access] {
        [.clusterAction]
    }

    func handle(_ request: ReadSchemaLogRequest, _ reply: Reply<ReadSchemaLogResponse>) {
        guard request.offset >= 0 else { return reply.fail(.invalidRequest) }
        guard let partition = loop.topology.topic(named: TopicName.schemas)?.partition(0),
            partition.topicID == request.topicId
        else {
            return reply.fail(.notLeaderOrFollower)
        }
        let bounds: Partition.Bounds
        do { bounds = try partition.bounds(currentEpoch: LeaderEpoch(request.leaderEpoch)) } catch {
            return reply.fail(error.code)
        }
        guard !bounds.isBehindItsPast, bounds.startOffset >= bounds.reader.startOffset else {
            return reply.fail(.offsetNotAvailable)
        }
        let read = LogRead(request, bounds)
        guard request.offset < bounds.highWatermark.value else { return reply.send(read.response) }
        loop.work.run(read) { [loop] in
            if read.error == .corruptMessage { loop.post(.control(ReplicaFault.replicaCorrupt(partition))) }
            if partition.epochLed == bounds.leaderEpoch {
                reply.send(read.response)
            } else {
                reply.fail(.notLeaderOrFollower)
            }
        }
    }
}

private final class LogRead: Work, @unchecked Sendable {
    private(set) var error: ErrorCode = .none
    private let request: ReadSchemaLogRequest
    private let bounds: Partition.Bounds
    private let generation: Int64
    private var batches: [UInt8] = []
    private var next: Offset

    init(_ request: ReadSchemaLogRequest, _ bounds: Partition.Bounds) {
        (self.request, self.bounds) = (request, bounds)
        (next, generation) = (
            max(bounds.highWatermark, Offset(request.offset)), bounds.reader.removalMark.generation
        )
    }

    func step() -> Bool {
        let start = max(Offset(request.offset), bounds.startOffset)
        do {
            batches = try bounds.reader.segmentBatches(
                from: start, maxBytes: 1 << 20, bound: bounds.highWatermark
            ).bytes
        } catch {
            self.error = if case .corrupted = error { .corruptMessage } else { .kafkaStorageError }
        }
        let bytes = batches
        var at = 0
        while at < bytes.count {
            guard let header = try? BatchHeader(bytes.span.bytes, at: at),
                header.sizeInBytes <= bytes.count - at,
                batchChecksumHolds(bytes.span.bytes.extracting(at..<at + header.sizeInBytes), header: header),
                header.baseOffset < bounds.highWatermark.value, header.lastOffset >= start.value
            else {
                error = .corruptMessage
                break
            }
            (at, next) = (at + header.sizeInBytes, Offset(header.nextOffset))
        }
        return false
    }

    var response: ReadSchemaLogResponse {
        let (offset, mark) = (Offset(request.offset), bounds.reader.removalMark)
        let mustRestart =
            offset > 0
            && (offset > bounds.reader.endOffset || offset < bounds.startOffset
                || bounds.epoch(at: Offset(request.offset - 1)).value != request.lastEpoch
                || offset < mark.offset && mark.generation != request.removalGeneration)
        var response = ReadSchemaLogResponse(errorCode: (mustRestart ? .offsetOutOfRange : error).rawValue)
        guard response.errorCode == 0 else { return response }
        (response.highWatermark, response.nextOffset, response.batches) = (
            bounds.highWatermark.value, next.value, batches
        )
        response.lastEpoch = bounds.epoch(at: Offset(next.value - 1)).value
        response.removalGeneration = generation
        return response
    }
}

extension ReadSchemaLogResponse: ErrorCodeResponse {}
