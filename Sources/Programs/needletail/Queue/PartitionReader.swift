import Client
import ClientRuntime
import Messages
import Records
import Vocabulary

/// Reads records at given offsets, one Fetch at a time.
final class PartitionReader {
    typealias Page = (records: [(offset: Int64, record: RecordToSend)], next: Int64)

    private let groups: GroupSession
    private var lastPage: (place: TopicPartition, offsets: Range<Int64>, records: [Int64: RecordToSend])?

    init(_ groups: GroupSession) { self.groups = groups }

    /// Nil if the log no longer has it.
    func record(at offset: Int64, in place: TopicPartition) throws -> RecordToSend? {
        if lastPage?.place != place || lastPage?.offsets.contains(offset) != true {
            guard let page = try page(of: place, from: offset) else { return nil }
            lastPage = (
                place, offset..<page.next, Dictionary(page.records.map { ($0, $1) }) { first, _ in first }
            )
        }
        return lastPage?.records[offset]
    }

    /// Nil if the offset is outside the log.
    func page(of place: TopicPartition, from offset: Int64) throws -> Page? {
        let part = try fetch(place, from: offset)
        if part.errorCode == ErrorCode.offsetOutOfRange.rawValue { return nil }
        if part.errorCode != 0 {
            throw Failure.failed(
                "\(place): \(brokerProblem(.of(part.errorCode), nil, needs: "read on the topic"))")
        }
        let chunk = FetchedChunk(place: place, response: part.records ?? [], from: Offset(offset))
        var page: Page = ([], chunk.next.value)
        do throws(RecordError) {
            try chunk.forEachRecord { record, payload in
                page.records.append((record.offset.value, RecordToSend(record, in: payload)))
                return true
            }
        } catch {
            throw Failure.failed("\(place): the records from offset \(offset) cannot be read: \(error)")
        }
        return page
    }

    private func fetch(_ place: TopicPartition, from offset: Int64) throws -> FetchResponse.PartitionData {
        var (request, topic, part) = (
            FetchRequest(), FetchRequest.FetchTopic(), FetchRequest.FetchPartition()
        )
        (part.partition, part.fetchOffset, part.partitionMaxBytes) = (place.partition, offset, 256 << 10)
        (topic.topic, topic.partitions) = (place.topic, [part])
        (request.replicaId, request.maxWaitMs, request.sessionEpoch, request.topics) = (-1, 0, -1, [topic])
        let session = groups.session
        return try groups.retrying({ _ in .none }) {
            if session.view[place] == nil { try session.refresh(topics: [place.topic]) }
            guard let leader = session.view[place]?.leader, leader != .none else {
                throw ClientError.broker(.leaderNotAvailable, "\(place) has no leader")
            }
            let response = try session.call(request, to: .broker(leader), versionMax: 12)
            guard let found = response.responses.first?.partitions.first else {
                throw ClientError.broker(.of(response.errorCode), nil)
            }
            if ErrorCode.of(found.errorCode).isRetriable {
                throw ClientError.broker(.of(found.errorCode), "\(place)")
            }
            return found
        }
    }
}
