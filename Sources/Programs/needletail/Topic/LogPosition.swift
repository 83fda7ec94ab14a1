import ArgumentParser
import Client
import ClientRuntime
import Messages
import Vocabulary

/// A position in each partition, as `group reset --to` and `topic trim --before` take it.
enum LogPosition {
    case earliest, latest
    case offset(Int64)
    case time(Int64)

    init(argument: String) throws {
        if ["earliest", "beginning"].contains(argument) {
            self = .earliest
        } else if ["latest", "end"].contains(argument) {
            self = .latest
        } else if let time = try PastTime(argument: argument) {
            self = .time(time.milliseconds)
        } else if let offset = Int64(argument), offset >= 0 {
            self = .offset(offset)
        } else {
            throw ValidationError(
                "expected earliest, latest, an offset, an ISO 8601 time, time:MS or ago:AGE")
        }
    }
}

/// A partition's offsets, and the one that a `LogPosition` stands for.
struct LocatedPosition {
    let place: TopicPartition
    let start: Int64
    let end: Int64
    /// An offset that the user gave may be outside the log.
    let offset: Int64
}

/// Looks up partitions and their offsets.
struct OffsetLookup {
    private static let probeMs: Int64 = 1500
    private let session: AdminSession

    init(_ session: AdminSession) { self.session = session }

    /// - Parameter numbers: the partitions wanted of each topic; empty for all.
    func partitions(of topics: [String], numbers: [Int32]) throws -> [TopicPartition] {
        let view = try asking { try session.refresh(topics: topics) }
        var places: Set<TopicPartition> = []
        for name in topics {
            guard let topic = view.topics[name], topic.error == .none else {
                throw Failure.failed(
                    topicProblem(name, view.topics[name]?.error ?? .unknownTopicOrPartition, nil))
            }
            let all = 0..<Int32(topic.partitions.count)
            if let bad = numbers.first(where: { !all.contains($0) }) {
                throw Failure.failed(
                    "topic \(name) has no partition \(bad); valid partitions are 0 to \(all.count - 1)")
            }
            places.formUnion(
                (numbers.isEmpty ? Array(all) : numbers).map { TopicPartition(topic: name, partition: $0) })
        }
        return places.sorted()
    }

    /// - Throws: `ExitCode` unless every partition's offsets are known.
    func locate(_ position: LogPosition, in places: [TopicPartition]) throws -> [LocatedPosition] {
        // The ends come before the time, so that a record that arrives in between is never taken for an older one.
        let (starts, ends) = (try requiredOffsets(at: -2, places), try requiredOffsets(at: -1, places))
        let found: [TopicPartition: Int64]
        switch position {
        case .earliest: found = starts
        case .latest: found = ends
        case .offset(let offset): found = starts.mapValues { _ in offset }
        case .time(let time):
            found = try requiredOffsets(at: time, places).merging(ends) { $0 < 0 ? $1 : min($0, $1) }
        }
        return places.map {
            LocatedPosition(place: $0, start: starts[$0]!, end: ends[$0]!, offset: found[$0]!)
        }
    }

    /// Asks the leaders in the session's current view.
    /// - Parameter timestamp: -1 for the end and -2 for the start.
    func offsets(at timestamp: Int64, _ places: [TopicPartition]) -> [TopicPartition: Result<
        Int64, ClientError
    >] {
        let silent: Result<Int64, ClientError> = .failure(
            .unreachable("no leader, or the leader does not respond"))
        var results = Dictionary(places.map { ($0, silent) }) { first, _ in first }
        let byLeader = Dictionary(grouping: results.keys.sorted()) { session.view[$0]?.leader ?? .none }
        for (leader, led) in byLeader.sorted(by: { $0.key < $1.key }) where leader != .none {
            let response = session.callIfReachable(
                Self.request(at: timestamp, led), to: .broker(leader), versionMax: 7)
            for topic in response?.topics ?? [] {
                for part in topic.partitions {
                    results[TopicPartition(topic: topic.name, partition: part.partitionIndex)] =
                        part.errorCode == 0
                        ? .success(part.offset) : .failure(.broker(.of(part.errorCode), nil))
                }
            }
        }
        return results
    }

    /// The partitions whose only replica cannot use its log. Metadata still names that replica as the leader.
    /// - Parameter unreachable: brokers to skip.
    func offlineSoleReplicas(of topics: [String], unreachable: Set<Int32> = []) throws -> Set<TopicPartition>
    {
        let view: ClusterView = session.view
        var byLeader: [BrokerID: [TopicPartition]] = [:]
        for name in topics {
            for (index, partition) in (view.topics[name]?.partitions ?? []).enumerated()
            where partition.replicas == [partition.leader.value] {
                byLeader[partition.leader, default: []].append(
                    TopicPartition(topic: name, partition: Int32(index)))
            }
        }
        var offline: Set<TopicPartition> = []
        for (leader, led) in byLeader.sorted(by: { $0.key < $1.key })
        where !unreachable.contains(leader.value) {
            let results = try session.callEach(
                Self.request(at: -2, led), to: [.broker(leader)], withinMs: Self.probeMs)
            guard case .success(let response) = results[0] else { continue }
            for topic in response.topics {
                for part in topic.partitions where ErrorCode.of(part.errorCode) == .kafkaStorageError {
                    offline.insert(TopicPartition(topic: topic.name, partition: part.partitionIndex))
                }
            }
        }
        return offline
    }

    private func requiredOffsets(at timestamp: Int64, _ places: [TopicPartition]) throws -> [TopicPartition:
        Int64]
    {
        let results = offsets(at: timestamp, places)
        var found: [TopicPartition: Int64] = [:]
        for place in places {
            switch results[place]! {
            case .success(let offset): found[place] = offset
            case .failure(let error) where error.isRetriable:
                throw Failure.failed(
                    "\(place) has no leader, or its leader does not respond; run 'needletail cluster status'")
            case .failure(let error):
                throw Failure.failed("\(place): \(error.explained(needs: "describe on the topic"))")
            }
        }
        return found
    }

    private static func request(at timestamp: Int64, _ places: [TopicPartition]) -> ListOffsetsRequest {
        var request = ListOffsetsRequest()
        request.replicaId = -1
        request.topics = Dictionary(grouping: places, by: \.topic).sorted { $0.key < $1.key }.map {
            name, places in
            var topic = ListOffsetsRequest.ListOffsetsTopic()
            topic.name = name
            topic.partitions = places.map { place in
                var part = ListOffsetsRequest.ListOffsetsPartition()
                (part.partitionIndex, part.timestamp) = (place.partition, timestamp)
                return part
            }
            return topic
        }
        return request
    }
}
