import Metadata
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions

struct TrafficLabelTests {
    private func time(minutes: Int64) -> Instant { Instant(nanoseconds: minutes * 60_000_000_000) }

    private func produce(_ bytes: Int, as clientID: String, _ table: ClientTraffic, minute: Int64 = 0) {
        var lease = ClientTraffic.Lease()
        lease.counters(of: clientID, in: table, now: time(minutes: minute)).addProduced(bytes)
    }

    private func produced(_ series: [TrafficSeries]) -> [ExactText: UInt64] {
        Dictionary(uniqueKeysWithValues: series.map { ($0.label.exact, $0.totals.produced) })
    }

    @Test func `client ids beyond the limit count as other until idle ones expire`() {
        let table = ClientTraffic()
        for number in 0..<ClientTraffic.labelsMax + 50 { produce(2, as: "c\(number)", table) }
        let full = produced(table.series(now: time(minutes: 0)))
        #expect(full.count == ClientTraffic.labelsMax + 1 && full["(other)"] == 100)
        // No scrape is needed to make room.
        produce(7, as: "late", table, minute: 12)
        #expect(produced(table.series(now: time(minutes: 12))) == ["(other)": 100, "late": 7])
    }

    @Test func `an active connection keeps its series, and one that resumes gets a new one`() {
        let table = ClientTraffic()
        var (busy, idle) = (ClientTraffic.Lease(), ClientTraffic.Lease())
        idle.counters(of: "idle", in: table, now: time(minutes: 0)).addProduced(5)
        for minute in Int64(0)..<30 {
            busy.counters(of: "busy", in: table, now: time(minutes: minute)).addProduced(1)
            #expect(table.series(now: time(minutes: minute)).count == (minute <= 10 ? 2 : 1))
        }
        idle.counters(of: "idle", in: table, now: time(minutes: 30)).addProduced(3)
        #expect(produced(table.series(now: time(minutes: 30))) == ["busy": 30, "idle": 3])
    }

    @Test func `a connection that changes its client id counts under each`() {
        let table = ClientTraffic()
        var lease = ClientTraffic.Lease()
        for id in ["\u{E9}", "e\u{301}", "", "\u{E9}", "(other)"] {
            lease.counters(of: id, in: table, now: time(minutes: 0)).addProduced(1)
        }
        let expected: [String: UInt64] = ["\u{E9}": 2, "": 1, "(other)": 1]
        let found = produced(table.series(now: time(minutes: 0)))
        #expect(
            found.count == 4 && found["e\u{301}"] == 1
                && expected.allSatisfy { found[$0.key.exact] == $0.value })
    }

    @Test(arguments: 0..<4)
    func `a long client id is truncated between scalars`(shift: Int) throws {
        let table = ClientTraffic()
        let id = String(repeating: "a", count: shift) + String(repeating: "\u{1F600}", count: 8000)
        produce(1, as: id, table)
        produce(1, as: id + "b", table)
        let series = try #require(table.series(now: time(minutes: 0)).first)
        #expect(series.totals.produced == 2 && (122...128).contains(series.label.utf8.count))
        #expect(series.label.hasSuffix("...") && id.utf8.starts(with: series.label.utf8.dropLast(3)))
    }

    @Test func `a rate covers the last interval of one partition`() {
        let (table, topology, topic) = (
            TopicTraffic(), Topology(image: ClusterImage()), TopicID(high: 7, low: 7)
        )
        table.measure(in: topology, now: time(minutes: 0))
        table.counters(of: topic, partition: 1, in: topology, now: time(minutes: 0)).addProduced(600)
        table.counters(of: topic, partition: 2, in: topology, now: time(minutes: 0)).addReplicated(600)
        table.measure(in: topology, now: time(minutes: 1))
        #expect(table.rates == [topic: [TopicTraffic.Rate(partition: 1, produced: 10, fetched: 0)]])
        table.measure(in: topology, now: time(minutes: 2))
        #expect(table.rates.isEmpty)
    }

    @Test func `groups beyond the limit get a history once others have expired`() {
        let history = BacklogHistory()
        let names = (0..<BacklogHistory.groupsMax).map { "g\($0)".exact }
        history.record(names.reduce(into: [:]) { $0[$1] = .init() }, at: time(minutes: 0))
        for minute: Int64 in [10, 16] { history.record(["late": .init()], at: time(minutes: minute)) }
        #expect(history.samples(of: "late", now: time(minutes: 16)).map(\.at) == [time(minutes: 16)])
    }

    @Test func `topics beyond the limit count as other, and deleted ones make room`() throws {
        let harness = try BrokerHarness()
        let table = harness.broker.metrics.topicTraffic
        for name in ["early", "late", "last"] { try harness.createTopic(name, partitions: 2) }
        _ = try harness.produce(1, to: "early")
        // Topics that a newer topology has, and that are deleted by the time it is the current one.
        var newer = harness.broker.topology.current()
        newer.version += 1
        for number in 1..<TopicTraffic.labelsMax {
            _ = table.counters(of: TopicID(high: 7, low: UInt64(number)), in: newer, now: harness.now.instant)
        }
        func labels() -> [String] { table.series(in: harness.broker.topology.current()).map(\.label) }
        _ = try harness.produce(1, to: "late")
        #expect(labels() == ["(other)", "early"])
        _ = try harness.deleteTopic("early")
        #expect(labels() == ["(other)"])
        _ = try harness.produce(1, to: "late", partition: 1)
        _ = try harness.produce(1, to: "last")
        #expect(labels() == ["(other)", "last"])
    }
}
