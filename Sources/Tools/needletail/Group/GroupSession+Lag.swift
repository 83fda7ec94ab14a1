import Admin
import Client
import CommandSupport
import Messages
import Records
import Vocabulary

extension GroupSession {
    /// A group's committed offsets, and the other topics that it reads.
    typealias Position = (committed: [TopicPartition: Int64], topics: Set<ExactText>)

    private struct Record: Hashable {
        let place: TopicPartition
        let offset: Int64
    }

    /// Of all partitions of each group's topics: one without a commit may be the one that nobody reads.
    func lags(of groups: [Position]) throws -> [[PartitionLag]] {
        let topics: [Set<ExactText>] = groups.map { $0.topics.union($0.committed.keys.map(\.topic.exact)) }
        let names: [String] = Set(topics.joined()).sorted().map(\.text)
        if names.isEmpty { return groups.map { _ in [] } }
        let view: ClusterView = try session.refresh(topics: names)
        let places: [[TopicPartition]] = zip(groups, topics).map { group, topics in
            Set(topics.flatMap { view.partitions(of: $0.text) }).union(group.committed.keys).sorted()
        }
        let all: [TopicPartition] = Array(Set(places.joined()))
        let ends: [TopicPartition: Int64] = try OffsetLookup(session).offsets(at: -1, all).compactMapValues {
            try? $0.get()
        }
        let starts: [TopicPartition: Int64] = try OffsetLookup(session).offsets(at: -2, all).compactMapValues
        { try? $0.get() }
        func next(in place: TopicPartition, of group: Position) -> Record? {
            guard let offset = [group.committed[place], starts[place]].compactMap({ $0 }).max(),
                offset < ends[place] ?? .min
            else { return nil }
            return Record(place: place, offset: offset)
        }
        let times: [Record: Timestamp] = try times(
            of: Set(
                zip(groups, places).flatMap { group, places in places.compactMap { next(in: $0, of: group) } }
            ))
        return zip(groups, places).map { group, places in
            places.map { place in
                PartitionLag(
                    place: place, committed: group.committed[place], start: starts[place], end: ends[place],
                    nextRecord: next(in: place, of: group).flatMap { times[$0] })
            }
        }
    }

    /// When these records, or the next ones there are, were written. A request can name a partition only once.
    private func times(of records: Set<Record>) throws -> [Record: Timestamp] {
        var found: [Record: Timestamp] = [:]
        var waiting: [TopicPartition: [Record]] = Dictionary(grouping: records, by: \.place)
        while !waiting.isEmpty {
            var offsets: [TopicPartition: Int64] = waiting.mapValues { $0[0].offset }
            waiting = waiting.compactMapValues { $0.count > 1 ? Array($0.dropFirst()) : nil }
            let results: OffsetOperations.Results = try OffsetOperations(session).list(
                Array(offsets.keys), at: ListOffsetsRequest.latest, timeOf: offsets,
                withinMs: TopicBacklogs.timeoutMs)
            for (place, offset) in offsets {
                guard case .success(let result)? = results[place] else {
                    (offsets[place], waiting[place]) = (nil, nil)
                    continue
                }
                if result.timestamp < 0 { continue }
                found[Record(place: place, offset: offset)] = Timestamp(milliseconds: result.timestamp)
                offsets[place] = nil
            }
            // Kafka ignores `timeOf`.
            for (leader, places) in Dictionary(grouping: offsets.keys, by: session.leader) {
                fetchTimes(of: places.reduce(into: [:]) { $0[$1] = offsets[$1] }, from: leader, into: &found)
            }
        }
        return found
    }

    /// A response holds at least one batch. Where batches are large, it takes several.
    private func fetchTimes(
        of offsets: [TopicPartition: Int64], from leader: BrokerID, into found: inout [Record: Timestamp]
    ) {
        var open: [TopicPartition: Int64] = offsets
        while !open.isEmpty {
            let request: FetchRequest = AdminRequests.fetch(open, partitionBytesMax: 16 << 10)
            guard let response = session.callIfReachable(request, to: .broker(leader), versionMax: 11) else {
                return
            }
            let before: Int = open.count
            for topic in response.responses {
                for part in topic.partitions {
                    let place: TopicPartition = TopicPartition(
                        topic: topic.topic, partition: part.partitionIndex)
                    guard let offset = open[place],
                        let time = Self.time(of: offset, in: part.records ?? [], end: part.highWatermark)
                    else { continue }
                    found[Record(place: place, offset: offset)] = time
                    open[place] = nil
                }
            }
            if open.count == before { return }
        }
    }

    private static func time(of offset: Int64, in records: [UInt8], end: Int64) -> Timestamp? {
        var time: Timestamp?
        let place: TopicPartition = TopicPartition(topic: "", partition: 0)
        guard let header = try? BatchHeader(records.span.bytes, at: 0), header.sizeInBytes <= records.count
        else { return nil }
        // A transaction's marker, or what compaction has left, is nothing that the group has yet to read.
        if header.isControl || header.recordCount == 0, header.nextOffset >= end || header.maxTimestamp <= 0 {
            return nil
        }
        let first: FetchedChunk = FetchedChunk(
            place: place, bytes: Array(records[..<header.sizeInBytes]), from: Offset(offset), before: nil,
            highWatermark: 0)
        try? first.forEachRecord { record, _ throws(RecordError) in
            time = record.timestamp
            return false
        }
        return time ?? Timestamp(milliseconds: header.maxTimestamp)
    }
}
