import Admin
import ArgumentParser
import Client
import ClientRuntime
import Configuration
import CoreProperties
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

    /// Every group could be checked.
    package private(set) var isComplete: Bool = true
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
        isComplete = readPositions(in: existing, session)
        addUncommittedPartitions(view)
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

    /// A group that reads a topic has all records before it in the partitions where it has not committed yet.
    private mutating func addUncommittedPartitions(_ view: ClusterView) {
        for (name, group) in groups
        where !group.isQueue && !name.text.hasSuffix(RedrivePosition.group(of: "")) {
            let committed: Set<TopicPartition> = Set(group.positions.map(\.place))
            let all: [TopicPartition] = Set(committed.map(\.topic)).sorted().flatMap(view.partitions(of:))
            groups[name]?.positions += all.filter { !committed.contains($0) }.map {
                Position(place: $0, offset: 0)
            }
        }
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
                $0.name == TopicProperties.acceptsDeadLetters.name && $0.value?.lowercased() == "true"
            }
        }.flatMap { session.view.partitions(of: $0.resourceName) }.filter { !redriven.contains($0) }
        if letters.isEmpty { return }
        groups["".exact, default: (false, [])].positions += letters.map { Position(place: $0, offset: 0) }
    }

    /// - Returns: whether every broker and group responded.
    private mutating func readPositions(in topics: Set<String>, _ session: AdminSession) -> Bool {
        var isComplete = true
        var listed: Set<ExactText> = []
        for broker in session.runningBrokers where !session.isInterrupted {
            let operations = GroupOperations(session, at: broker, withinMs: Self.timeoutMs)
            do {
                // A broker that forwards requests lists the other brokers' groups too.
                let pending = try operations.list().filter { groups[$0.id.exact] == nil }
                listed.formUnion(pending.map(\.id.exact))
                for batch in pending.chunks(of: Self.groupsPerRequest) {
                    try read(batch, in: topics, operations)
                }
            } catch { isComplete = false }
        }
        return isComplete && listed.count == groups.count
    }

    private mutating func read(
        _ batch: [GroupOperations.Listed], in topics: Set<String>, _ operations: GroupOperations
    ) throws {
        func add<Value>(
            _ results: GroupOperations.Results<Value>, isQueue: Bool, _ positions: (Value) -> [Position]
        ) {
            for (name, result) in results {
                if case .failure(let error) = result, error.isRetriable { continue }
                let all = (try? positions(result.get())) ?? []
                groups[name] = (isQueue, all.filter { topics.contains($0.place.topic) })
            }
        }
        let (queues, others) = (batch.filter { $0.type == "share" }, batch.filter { $0.type != "share" })
        add(try operations.partitions(ofShareGroups: queues.map(\.id)), isQueue: true) { partitions in
            partitions.compactMap { part in
                part.startOffset.map { Position(place: part.place, offset: $0, unfinished: part.lag) }
            }
        }
        add(try operations.offsets(of: others.map(\.id), includesCleared: true), isQueue: false) {
            $0.map { Position(place: $0, offset: $1.offset) }
        }
    }
}
