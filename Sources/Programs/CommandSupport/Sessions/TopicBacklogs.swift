import Admin
import ArgumentParser
import Client
import ClientRuntime
import Messages
import Metadata
package import Vocabulary

/// The records of some topics that groups have not finished, for commands that are about to delete records.
/// It covers the groups that the user may describe. An unavailable coordinator causes a warning, never a failure.
package struct TopicBacklogs {
    package struct Backlog: CustomStringConvertible {
        /// Empty for a dead-letter topic that was never redriven.
        package let group: String
        package let topic: String
        let isQueue: Bool
        /// An upper limit, because transaction markers and compacted records have offsets too.
        package let records: Int64

        package var description: String {
            if group.isEmpty {
                return "up to \(count(Int(records), "dead letter")) that no redrive has passed"
            }
            return isQueue
                ? "up to \(count(Int(records), "unfinished task")) of queue \(group)"
                : "up to \(count(Int(records), "record")) that group \(group) has not read"
        }
    }

    private struct Position {
        let place: TopicPartition
        /// The first unfinished record.
        let offset: Int64
        /// Known only for a queue, which may have finished later records.
        var unfinished: Int64?
    }

    private var groups: [ExactText: (isQueue: Bool, positions: [Position])] = [:]
    private var starts: [TopicPartition: Int64] = [:]
    private var ends: [TopicPartition: Int64] = [:]

    package static let timeoutMs: Int64 = 3000
    private static let groupsPerRequest: Int = 100

    package init(of topics: [String], _ session: AdminSession) throws {
        let view = try session.refresh(topics: topics)
        let existing = Set(topics.filter { view.topics[$0]?.error == ErrorCode.none })
        if existing.isEmpty { return }
        session.outageTimeoutMs = Self.timeoutMs
        defer { session.outageTimeoutMs = nil }
        var isComplete = readPositions(in: existing, session)
        addDeadLetters(in: existing, session)
        let lookup = OffsetLookup(session)
        let wanted = places
        starts = try lookup.offsets(at: -2, wanted).compactMapValues { try? $0.get() }
        ends = try lookup.offsets(at: -1, wanted).compactMapValues { try? $0.get() }
        // The calls above ignore errors, but an interrupt must stop the command before it deletes anything.
        if session.isInterrupted { throw ExitCode(130) }
        isComplete = isComplete && ends.count == wanted.count
        if !isComplete {
            complain(
                "warning: cannot check every group for unread records, because a coordinator or leader is unavailable"
            )
        }
    }

    /// The partitions in which a group has a position.
    package var places: [TopicPartition] { Set(groups.values.flatMap { $0.positions.map(\.place) }).sorted() }

    /// - Parameter limits: the offsets below which records are deleted; nil for all records.
    package func backlogs(before limits: [TopicPartition: Int64]? = nil) -> [Backlog] {
        var found: [Backlog] = []
        for (name, group) in groups.sorted(by: { $0.key < $1.key }) {
            var totals: [String: Int64] = [:]
            for position in group.positions {
                guard let limit = (limits ?? ends)[position.place] else { continue }
                let span = limit - max(position.offset, starts[position.place] ?? 0)
                totals[position.place.topic, default: 0] &+= max(0, min(span, position.unfinished ?? span))
            }
            for (topic, records) in totals.sorted(by: { $0.key < $1.key }) where records > 0 {
                found.append(
                    Backlog(group: name.text, topic: topic, isQueue: group.isQueue, records: records))
            }
        }
        return found
    }

    /// A dead letter may be its task's only copy, and has no reader until the first redrive.
    private mutating func addDeadLetters(in topics: Set<String>, _ session: AdminSession) {
        let request = AdminRequests.describeTopicConfigs(topics.sorted())
        let results = session.callIfReachable(request, to: .controller, versionMax: .max)?.results ?? []
        let redriven = Set(
            groups.filter { $0.key.text.hasSuffix(RedrivePosition.group(of: "")) }
                .flatMap { $0.value.positions.map(\.place) })
        let letters = results.filter { result in
            result.configs.contains {
                $0.name == ShareConfig.acceptsDeadLetters && $0.value?.lowercased() == "true"
            }
        }.flatMap { result in
            (session.view.topics[result.resourceName]?.partitions ?? []).indices.map {
                TopicPartition(topic: result.resourceName, partition: Int32($0))
            }
        }.filter { !redriven.contains($0) }
        if letters.isEmpty { return }
        groups["".exact, default: (false, [])].positions += letters.map { Position(place: $0, offset: 0) }
    }

    /// - Returns: whether every broker and group responded.
    private mutating func readPositions(in topics: Set<String>, _ session: AdminSession) -> Bool {
        let brokers = session.view.brokers.keys.sorted()
        let targets = brokers.map { Cluster.Target.broker($0) }
        guard let lists = try? session.callEach(ListGroupsRequest(), to: targets, withinMs: Self.timeoutMs)
        else {
            return false
        }
        var isComplete = true
        var listed: Set<ExactText> = []
        for (broker, list) in zip(brokers, lists) {
            let response = try? list.get()
            if response?.errorCode != 0 { isComplete = false }
            // A broker that forwards requests lists the other brokers' groups too.
            var pending = (response?.groups ?? []).filter { groups[$0.groupId.exact] == nil }[...]
            listed.formUnion(pending.map(\.groupId.exact))
            while !pending.isEmpty, !session.isInterrupted {
                let batch = pending.prefix(Self.groupsPerRequest)
                pending = pending.dropFirst(batch.count)
                let queues = batch.filter { $0.groupType.lowercased() == "share" }.map(\.groupId)
                let others = batch.filter { $0.groupType.lowercased() != "share" }.map(\.groupId)
                guard readQueues(queues, in: topics, at: broker, session),
                    readCommits(others, in: topics, at: broker, session)
                else { break }
            }
        }
        return isComplete && listed.count == groups.count
    }

    /// - Returns: whether the broker responded.
    private mutating func readQueues(
        _ names: [String], in topics: Set<String>, at broker: BrokerID, _ session: AdminSession
    ) -> Bool {
        if names.isEmpty { return true }
        let request = QueuePartition.request(for: names)
        guard let response = session.callIfReachable(request, to: .broker(broker), versionMax: .max) else {
            return false
        }
        for group in response.groups where Self.isFinal(group.errorCode) {
            let positions = QueuePartition.all(in: group).filter { topics.contains($0.place.topic) }
                .compactMap {
                    part in
                    part.startOffset.map { Position(place: part.place, offset: $0, unfinished: part.lag) }
                }
            groups[group.groupId.exact] = (true, positions)
        }
        return true
    }

    /// - Returns: whether the broker responded.
    private mutating func readCommits(
        _ names: [String], in topics: Set<String>, at broker: BrokerID, _ session: AdminSession
    ) -> Bool {
        if names.isEmpty { return true }
        var request = OffsetFetchRequest()
        request.groups = names.map { name in
            var group = OffsetFetchRequest.OffsetFetchRequestGroup()
            (group.groupId, group.topics) = (name, nil)
            return group
        }
        // Later versions identify topics by id.
        guard let response = session.callIfReachable(request, to: .broker(broker), versionMax: 9) else {
            return false
        }
        for group in response.groups where Self.isFinal(group.errorCode) {
            var positions: [Position] = []
            for topic in group.topics where topics.contains(topic.name) {
                for part in topic.partitions where part.committedOffset >= 0 {
                    let place = TopicPartition(topic: topic.name, partition: part.partitionIndex)
                    positions.append(Position(place: place, offset: part.committedOffset))
                }
            }
            groups[group.groupId.exact] = (false, positions)
        }
        return true
    }

    private static func isFinal(_ code: Int16) -> Bool { code == 0 || !ErrorCode.of(code).isRetriable }
}
