import Client
import ClientRuntime
import Vocabulary

/// Reads a topic with others: each record is printed by one of them, and again by another only if the first died before it had committed.
final class GroupConsumption {
    private let loop: ConsumeLoop
    private let membership: GroupMembership
    private let topic: String
    /// Where nothing is committed yet.
    private let start: ReadStart
    private let stop: ReadStop
    private var reading: Set<Int32> = []
    private var committed: [Int32: Int64] = [:]
    private var nextCommit = now()

    private static let commitMs: Int64 = 1000
    private static let turnMs: Int64 = 200

    init(_ loop: ConsumeLoop, _ membership: GroupMembership, topic: String, from start: ReadStart, until stop: ReadStop) {
        self.loop = loop
        self.membership = membership
        self.topic = topic
        self.start = start
        self.stop = stop
    }

    func run() throws {
        defer { membership.leave() }
        while !loop.isStopped {
            if try membership.heartbeat() { try change() }
            try loop.turn(until: now().adding(milliseconds: Self.turnMs))
            if now() >= nextCommit { try commit() }
            if stop != .never, !reading.isEmpty, loop.isFinished { break }
        }
        try commit()
        try loop.finish()
    }

    /// What we give back is committed first, so that who gets it goes on behind it.
    private func change() throws {
        let (old, new) = (reading, membership.partitions)
        if !old.subtracting(new).isEmpty { try commit() }
        for partition in old.subtracting(new) {
            loop.unassign(place(partition))
            committed[partition] = nil
        }
        let fresh = new.subtracting(old)
        if !fresh.isEmpty {
            let known = try membership.committed()
            for partition in fresh.sorted() {
                committed[partition] = known[partition]
                loop.assign(place(partition), from: known[partition].map { .offset(Offset($0)) } ?? start, until: stop)
            }
        }
        reading = new
    }

    private func commit() throws {
        nextCommit = now().adding(milliseconds: Self.commitMs)
        let news = loop.positions.filter { reading.contains($0.key) && committed[$0.key] != $0.value }
        if try membership.commit(news) { committed.merge(news) { $1 } }
    }

    private func place(_ partition: Int32) -> TopicPartition { TopicPartition(topic: topic, partition: partition) }
}
