import Admin
import Client
import Messages
import Metadata
import Testing
import Vocabulary

@testable import Simulation

private let dayMs: Int64 = 24 * hourMs

extension ScriptedCluster {
    /// The brokers run for that long, and then for two rounds of the coordinators.
    fileprivate func age(byMs milliseconds: Int64) throws {
        cluster.skip(ms: milliseconds)
        try run(forMs: 22_000)
    }

    /// Restarts the sole broker with a clock that is so far ahead.
    fileprivate func restart(skewMs: Int64) throws {
        stop(1)
        cluster.setClocks(skewMs: skewMs)
        try start(1)
        try run(forMs: 5000)
    }

    fileprivate func commit(_ offset: Int64, in topic: String, partitions: Int32 = 1, for group: String)
        throws
    {
        let offsets = Dictionary(
            uniqueKeysWithValues: (0..<partitions).map {
                (TopicPartition(topic: topic, partition: $0), offset)
            })
        try wait("\(group) commits") {
            try command { try GroupOperations($0).commit(offsets, for: group) }.allSatisfy {
                $0.error == .none
            }
        }
    }

    fileprivate func position(of group: String) throws -> Int64? {
        try retry("\(group) has a coordinator") { try GroupOperations($0).committed(group) }.values.min()
    }
}

/// What is deleted by its age, over weeks of virtual time.
struct AgeTests {
    private static let eager: [String: String] = [
        "log.retention.check.interval.ms": "500", "offsets.retention.check.interval.ms": "1000",
        "log.cleaner.backoff.ms": "500",
    ]
    private let local: [String: String] = ["remote.storage.enable": "false"]
    private let forever: [String: String] = ["retention.ms": "-1"]
    private let week: [String: String] = ["retention.ms": "\(7 * dayMs)"]

    // MARK: - Positions

    @Test func `a position lasts as long as its records, also in the bucket and without a leader`() throws {
        let site = try ScriptedCluster(brokers: 3, Self.eager)
        for (topic, configs) in [("local", local), ("tiered", evicted)] {
            try site.create(topic, [[3]], configs + forever)
            try site.write(topic, numbered(10))
            for offset: Int64 in [2, 5, 10] { try site.commit(offset, in: topic, for: "\(topic)-\(offset)") }
        }
        func positions() throws -> [[Int64?]] {
            try ["local", "tiered"].map { topic in
                try [2, 5, 10].map { try site.position(of: "\(topic)-\($0)") }
            }
        }
        try site.awaitEviction(of: "tiered")
        site.stop(3)
        try site.age(byMs: 30 * dayMs)
        try site.start(3)
        try site.run(forMs: 22_000)
        #expect(try positions() == [[2, 5, 10], [2, 5, 10]])
        for topic in ["local", "tiered"] { try site.trim(topic, before: 5) }
        try site.run(forMs: 22_000)
        #expect(try positions() == [[nil, 5, 10], [nil, 5, 10]])
    }

    @Test func `low memory removes the oldest abandoned positions, with a warning`() throws {
        let site = try ScriptedCluster(Self.eager + ["offsets.memory.max.bytes": "\(1 << 20)"])
        try site.create("wide", Array(repeating: [1], count: 50), local)
        // Each group takes 11.5 kB, so 45 fit into half of the memory.
        func commit(_ numbers: Range<Int>) throws {
            for number in numbers { try site.commit(0, in: "wide", partitions: 50, for: "g\(number)") }
        }
        try commit(0..<40)
        try site.age(byMs: 8 * dayMs)
        try commit(40..<55)
        try site.run(forMs: 42_000)
        #expect(try (0..<55).filter { try site.position(of: "g\($0)") == nil } == Array(0..<10))
        #expect(site.hasLogged("restart at auto.offset.reset. group=g0 topic=wide", on: 1))
    }

    // MARK: - Clocks

    @Test(arguments: [false, true])
    func `a wrong clock deletes nothing, and data then ages by running time`(isTiered: Bool) throws {
        let points: [String: String] = ["remote.storage.restore.retention.ms": "\(7 * dayMs)"]
        let site = try ScriptedCluster(Self.eager + points + ["offsets.retention.minutes": "10080"])
        try site.create("orders", [[1]], (isTiered ? evicted : local) + week)
        try site.create("deleted", [[1]], backedUp)
        try site.write("orders", numbered(3))
        try site.write("deleted", ["only in a restore point"])
        try site.commit(1, in: "orders", for: "billing")
        try site.awaitPoint()
        try site.delete("deleted")
        try site.awaitPoint()
        func kept() throws -> [Bool] {
            try [
                site.values("orders") == numbered(3), site.position(of: "billing") == 1,
                site.bucketHolds("only in a restore point"),
            ]
        }
        try site.restart(skewMs: 30 * dayMs)
        try site.age(byMs: 3 * dayMs)
        try site.restart(skewMs: 30 * dayMs)
        site.cluster.setClocks(skewMs: 400 * dayMs)
        try site.age(byMs: 3 * dayMs)
        #expect(try kept() == [true, true, true])
        try site.restart(skewMs: 0)
        #expect(try kept() == [true, true, true])
        try site.age(byMs: 2 * dayMs)
        try site.wait("everything expires") { try kept() == [false, false, false] }
    }

    @Test func `a broker that was switched off for a month deletes new records on time`() throws {
        let site = try ScriptedCluster(Self.eager)
        try site.create("orders", [[1]], local + ["retention.ms": "\(hourMs)"])
        site.stop(1)
        site.cluster.skip(ms: 30 * dayMs)
        try site.start(1)
        try site.write("orders", numbered(3))
        try site.age(byMs: hourMs - 60_000)
        #expect(try site.values("orders") == numbered(3))
        try site.age(byMs: 60_000)
        #expect(try site.values("orders").isEmpty)
    }

    @Test func `a jump of all clocks of a cluster deletes nothing, also after a restart`() throws {
        let site = try ScriptedCluster(brokers: 3, Self.eager)
        try site.create("orders", [[1, 2, 3]], local + week)
        try site.write("orders", numbered(3))
        // A new cluster has not compared its clocks yet.
        try site.run(forMs: 3000)
        site.cluster.setClocks(skewMs: 30 * dayMs)
        try site.run(forMs: 10_000)
        site.cluster.restartAll()
        try site.run(forMs: 20_000)
        #expect(try site.values("orders") == numbered(3))
        try site.age(byMs: 8 * dayMs)
        #expect(try site.values("orders").isEmpty)
    }
}
