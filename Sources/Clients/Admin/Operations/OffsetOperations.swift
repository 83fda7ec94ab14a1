package import Client
package import Messages
package import Vocabulary

/// A position in each partition.
package enum LogPosition: Sendable {
    case earliest, latest
    case offset(Int64)
    case time(Int64)
}

/// A partition's log, and the offset that a `LogPosition` stands for. A given offset may be outside the log.
package typealias LocatedOffset = (place: TopicPartition, start: Int64, end: Int64, offset: Int64)

package struct PartitionError: Error {
    package let place: TopicPartition
    package let cause: ClientError
}

package struct OffsetOperations {
    package typealias Results = [TopicPartition: Result<
        ListOffsetsResponse.ListOffsetsPartitionResponse, ClientError
    >]

    /// A partition that has no leader for longer is offline.
    private static let electionMs: Int64 = 2000

    private let connection: any AdminConnection

    package init(_ connection: any AdminConnection) { self.connection = connection }

    /// Asks the leaders in parallel, so that a silent one does not hide the others.
    /// - Parameters:
    ///   - timeOf: also returns the timestamps of the records at these offsets.
    ///   - retries: waits for a failed leader's successor.
    package func list(
        _ places: [TopicPartition], at timestamp: Int64, readsCommitted: Bool = false,
        timeOf: [TopicPartition: Int64] = [:], retries: Bool = false, withinMs: Int64? = nil
    ) throws -> Results {
        var (results, open, policy) = (Results(), Set(places), RetryPolicy(connection))
        repeat {
            for place in open {
                results[place] = .failure(.unreachable("no leader, or the leader does not respond"))
            }
            let calls = Dictionary(grouping: open, by: connection.leader).filter { $0.key != .none }.sorted {
                $0.key < $1.key
            }.map { leader, led in
                let request = ListOffsetsRequest(led, at: timestamp, readsCommitted: readsCommitted) {
                    $1.timeOfOffset = timeOf[$0] ?? -1
                }
                return (MessageCall(request, versionMax: 7), Cluster.Target.broker(leader))
            }
            for case .success(let response) in try connection.exchange(calls, withinMs: withinMs) {
                for (place, result) in response.results where open.contains(place) {
                    let code = ErrorCode.of(result.errorCode)
                    results[place] = code == .none ? .success(result) : .failure(.broker(code, nil))
                    if !code.isRetriable || code == .kafkaStorageError { open.remove(place) }
                }
            }
            if calls.isEmpty, policy.elapsedMs > Self.electionMs { break }
        } while try retries && !open.isEmpty && policy.retries()
        return results
    }

    /// - Throws: `PartitionError` unless every offset is known.
    package func require(_ places: [TopicPartition], at timestamp: Int64, withinMs: Int64? = nil) throws
        -> [TopicPartition: Int64]
    {
        try list(places, at: timestamp, retries: true, withinMs: withinMs).sorted { $0.key < $1.key }.reduce(
            into: [:]) { found, entry in
                found[entry.key] = try entry.value.mapError { PartitionError(place: entry.key, cause: $0) }
                    .get().offset
            }
    }

    /// - Throws: `PartitionError` unless every offset is known.
    package func locate(_ position: LogPosition, in places: [TopicPartition], withinMs: Int64? = nil) throws
        -> [LocatedOffset]
    {
        let starts = try require(places, at: ListOffsetsRequest.earliest, withinMs: withinMs)
        // The ends come before the time, so that a record that arrives in between is never taken for an older one.
        let ends = try require(places, at: ListOffsetsRequest.latest, withinMs: withinMs)
        let found: [TopicPartition: Int64] =
            switch position {
            case .earliest: starts
            case .latest: ends
            case .offset(let offset): starts.mapValues { _ in offset }
            case .time(let time):
                try require(places, at: time, withinMs: withinMs).merging(ends) { $0 < 0 ? $1 : min($0, $1) }
            }
        return places.map { ($0, starts[$0]!, ends[$0]!, found[$0]!) }
    }

    /// Omits the partitions whose leaders do not respond in time.
    package func nonEmpty(_ places: [TopicPartition]) throws -> [TopicPartition] {
        let ends = try list(places, at: ListOffsetsRequest.latest, withinMs: Self.electionMs)
        let starts = try list(places, at: ListOffsetsRequest.earliest, withinMs: Self.electionMs)
        return places.filter {
            guard case .success(let start) = starts[$0], case .success(let end) = ends[$0] else {
                return false
            }
            return start.offset < end.offset
        }
    }

    package func deleteRecords(
        before offsets: [(TopicPartition, Int64)], at leader: BrokerID, timeoutMs: Int64
    ) throws
        -> [(TopicPartition, ErrorCode)]
    {
        var request = DeleteRecordsRequest(timeoutMs: Int32(clamping: timeoutMs))
        request.topics = Dictionary(grouping: offsets, by: \.0.topic).sorted { $0.key < $1.key }.map {
            name, offsets in
            var topic = DeleteRecordsRequest.DeleteRecordsTopic(name: name)
            topic.partitions = offsets.map { place, offset in
                .init(partitionIndex: place.partition, offset: offset)
            }
            return topic
        }
        return try connection.call(request, to: .broker(leader)).topics.flatMap { topic in
            topic.partitions.map {
                (TopicPartition(topic: topic.name, partition: $0.partitionIndex), .of($0.errorCode))
            }
        }
    }

    /// The records that a group has yet to read. Deleted ones do not count.
    package static func lag(committed: Int64?, start: Int64, end: Int64) -> Int64 {
        max(0, end - max(start, committed ?? 0))
    }
}
