import Testing
import Vocabulary

@testable import Telemetry

struct SeriesStoreTests {
    private var store: SeriesStore = SeriesStore(seriesMax: 100)
    private let start: Instant = Instant(nanoseconds: 0)

    private var counts: [Int] { store.instances.map(\.series.count).sorted() }

    private func source(_ id: Int, principal: String = "p", address: String = "a", connection: String = "c")
        -> SeriesSource
    {
        SeriesSource(
            principal: principal, address: address, connection: connection, clientID: "\(id)", instance: .zero
        )
    }

    @discardableResult
    private mutating func push(_ count: Int, from source: SeriesSource) -> [DropReason: Int] {
        let series = (0..<count).map { Series(key: Series.Key(name: "m\($0)", labels: ""), value: 1) }
        return store.store(series, from: source, lifetimeMs: 90_000, at: start)
    }

    @Test(arguments: [("other", "a"), ("p", "other")])
    mutating func `many instances do not crowd out another principal or address`(
        principal: String, address: String
    ) {
        for id in 0..<20 { push(1, from: source(id)) }
        #expect(counts.count == 10)
        let dropped = push(30, from: source(99, principal: principal, address: address))
        #expect(dropped == [.brokerLimit: 3])
        for id in 0..<40 { push(1, from: source(id)) }
        #expect(counts == [1, 1, 1, 1, 1, 1, 1, 30])
    }

    @Test mutating func `at one address, a disconnected or larger instance gives way`() {
        push(60, from: source(1))
        push(40, from: source(2))
        store.disconnect(source(2), at: start)
        push(30, from: source(3))
        #expect(counts == [30, 60])
        push(20, from: source(4))
        let dropped = push(60, from: source(1))
        #expect(dropped == [.brokerLimit: 60])
        #expect(counts == [20, 30])
    }

    @Test mutating func `the one disconnected instance among many gives way`() {
        store = SeriesStore(seriesMax: 5000)
        for id in 0..<500 { push(id == 7 ? 2 : 1, from: source(id)) }
        store.disconnect(source(7), at: start)
        let dropped = push(3, from: source(500))
        #expect(dropped == [.brokerLimit: 2])
    }

    @Test mutating func `an instance belongs to its connection until that closes`() {
        let second = source(1, connection: "second")
        push(1, from: source(1))
        store.disconnect(second, at: start)
        push(0, from: second)
        let dropped = push(2, from: second)
        #expect(dropped == [.duplicate: 2])
        store.disconnect(source(1), at: start)
        push(2, from: second)
        #expect(counts == [2])
    }

    @Test mutating func `series expire, sooner after a disconnect, and free their space`() {
        push(40, from: source(1))
        push(60, from: source(2))
        store.disconnect(source(1), at: start)
        for (seconds, expected) in [(59, [40, 60]), (60, [60]), (90, [])] {
            store.expire(at: start.adding(milliseconds: Int64(seconds) * 1000))
            #expect(counts == expected)
        }
        push(100, from: source(3))
        #expect(counts == [100])
    }
}
