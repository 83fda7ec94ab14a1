import Admin
import Client
import ClientRuntime
import CommandSupport
import Messages
import Records
import Vocabulary

/// Reads records at given offsets, one Fetch at a time.
struct PartitionReader {
    private let groups: GroupSession

    init(_ groups: GroupSession) { self.groups = groups }

    /// Nil if the offset is outside the log.
    func page(of place: TopicPartition, from offset: Int64) throws -> RecordPage? {
        let part = try fetch(place, from: offset)
        if part.errorCode == ErrorCode.offsetOutOfRange.rawValue { return nil }
        if part.errorCode != 0 {
            throw Failure.failed(
                "\(place): \(brokerProblem(.of(part.errorCode), nil, needs: "read on the topic"))")
        }
        let chunk = FetchedChunk(place: place, response: part.records ?? [], from: Offset(offset))
        var page: RecordPage = ([], chunk.next.value)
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
        let request = AdminRequests.fetch([place: offset], partitionBytesMax: 256 << 10)
        let session = groups.session
        return try session.retrying {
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
