import Client
import ClientRuntime
import CommandSupport
import Vocabulary

/// Reads topics without a group.
final class DirectConsumption {
    private let loop: ConsumeLoop
    /// Empty for all partitions, including those added while following.
    private let wanted: [Int32]
    private let start: ReadStart
    private let follows: Bool
    private var watch: TopicWatches
    private var reading: [String: [TopicPartition]] = [:]

    private static let turnMs: Int64 = 1000

    init(_ loop: ConsumeLoop, partitions wanted: [Int32], from start: ReadStart, follows: Bool) {
        self.loop = loop
        self.wanted = wanted
        self.start = start
        self.follows = follows
        watch = TopicWatches(loop, follows: follows)
    }

    func run(_ places: [TopicPartition]) throws {
        assign(places, from: start)
        while !loop.isStopped {
            for topic in try watch.update(from: loop.view) {
                for place in reading.removeValue(forKey: topic) ?? [] { loop.unassign(place) }
                assign(try loop.select(wanted, of: topic), from: .beginning)
            }
            if follows { assignAddedPartitions() }
            // What came with the end is still to be taken.
            let wasFinished = loop.isFinished
            try loop.turn(until: follows ? now().adding(milliseconds: Self.turnMs) : .distantFuture)
            if follows { restartOutOfRange() } else if wasFinished { break }
            if follows, !loop.failures.isEmpty { break }
        }
        try loop.finish()
    }

    private func assign(_ places: [TopicPartition], from start: ReadStart) {
        for place in places { loop.assign(place, from: start, until: follows ? .never : .atEnd) }
        for place in places { reading[place.topic, default: []].append(place) }
    }

    private func assignAddedPartitions() {
        for (name, id) in watch.ids where wanted.isEmpty {
            guard let topic = loop.view.topics[name], topic.id == id, let count = reading[name]?.count,
                count < topic.partitions.count
            else { continue }
            assign(Array(loop.view.partitions(of: name)[count...]), from: .beginning)
        }
    }

    /// Retention or a truncation may remove the next offset, typically during an outage. An offset from the command
    /// line that never was in range remains an error.
    private func restartOutOfRange() {
        for (place, error) in loop.failures where error == .broker(.offsetOutOfRange, nil) {
            if case .offset = start, !watch.wasRecreated(place.topic), loop.positions[place] == nil {
                continue
            }
            complain(
                "warning: \(place): the next offset is no longer in the log; continuing from the log's start")
            loop.unassign(place)
            loop.assign(place, from: .beginning, until: .never)
        }
    }
}
