package import Client
import Messages
import Records
package import Vocabulary

/// Reads records at given offsets, one Fetch at a time.
package struct PageReader {
    private let session: any MetadataConnection

    package init(_ session: any MetadataConnection) { self.session = session }

    /// Nil if the offset is outside the log.
    /// - Throws: `PartitionError` for a refusal, and `RecordError`.
    package func page(of place: TopicPartition, from offset: Int64) throws -> RecordPage? {
        guard let chunk = try chunk(of: place, from: offset, bytesMax: 256 << 10) else { return nil }
        var page: RecordPage = ([], chunk.next.value)
        try chunk.forEachRecord { record, payload in
            page.records.append((record.offset.value, RecordToSend(record, in: payload)))
            return true
        }
        return page
    }

    /// The same without decoding the records.
    package func chunk(of place: TopicPartition, from offset: Int64, bytesMax: Int32) throws -> FetchedChunk?
    {
        let part = try fetch(place, from: offset, bytesMax: bytesMax)
        if part.errorCode == ErrorCode.offsetOutOfRange.rawValue { return nil }
        if part.errorCode != 0 {
            throw PartitionError(place: place, cause: .broker(.of(part.errorCode), nil))
        }
        return FetchedChunk(place: place, response: part.records ?? [], from: Offset(offset))
    }

    private func fetch(_ place: TopicPartition, from offset: Int64, bytesMax: Int32) throws
        -> FetchResponse.PartitionData
    {
        let request = AdminRequests.fetch([place: offset], partitionBytesMax: bytesMax)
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
