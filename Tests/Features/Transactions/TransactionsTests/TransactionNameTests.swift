import Coordinators
import HashTreeCollections
import Messages
import Metadata
import Testing
import Vocabulary

@testable import Transactions

struct TransactionNameTests {
    private let composed = "\u{E9}"
    private let decomposed = "e\u{301}"
    private let fixture = Fixture()

    private func finalize() {
        fixture.shard.image.replay(.featureSet(name: MetadataVersion.feature, level: 3), at: 100)
    }

    private func open(_ id: String, timeoutMs: Int32 = 60_000) throws -> Fixture.Identity {
        let producer = try #require(fixture.begin(id: id, timeoutMs: timeoutMs)).get()
        #expect(fixture.add(producer, id: id) == ErrorCode.none)
        return producer
    }

    @Test func `equivalent ids have their own producers and timeouts`() throws {
        finalize()
        let first = try open(composed, timeoutMs: 20_000)
        let second = try open(decomposed)
        #expect(fixture.add(first, id: decomposed) == .invalidProducerIdMapping)
        try fixture.failOver()
        fixture.sleep(ms: 30_000)
        #expect(fixture.endings.map(\.producerID) == [first.id])
        fixture.sleep(ms: 30_000)
        #expect(fixture.endings.map(\.producerID) == [first.id, second.id])
    }

    @Test func `before finalizing they are one id which the last spelling keeps`() throws {
        let first = try open(composed)
        #expect(fixture.begin(id: decomposed) == .failure(.concurrentTransactions))
        fixture.writeMarkers()
        let second = try open(decomposed)
        #expect(second.id == first.id)

        finalize()
        try fixture.failOver()
        #expect(fixture.state(composed) == nil)
        #expect(try open(composed).id != first.id)
        try fixture.failOver()
        #expect(fixture.shard.openCount == 2)
        #expect(fixture.endSoon(second, commit: true, id: decomposed, version: 4)()?.errorCode == 0)
    }

    @Test(arguments: [false, true])
    func `a transaction committed under another spelling is not aborted later`(reloads: Bool) throws {
        let producer = try open(composed)
        #expect(fixture.endSoon(producer, commit: true, id: decomposed, version: 4)()?.errorCode == 0)
        fixture.writeMarkers()
        if reloads { try fixture.failOver() }
        fixture.sleep(ms: 120_000)
        #expect(fixture.endings.isEmpty)
        #expect(fixture.shard.openCount == 0)
    }

    @Test func `expiring a stale spelling rewrites the live one for earlier releases`() throws {
        _ = try open(composed)
        try fixture.shard.replay(Transaction(producerID: 7, timeoutMs: 1).record(decomposed))
        fixture.shard.wake()
        fixture.sleep(ms: 1)
        #expect(fixture.log.suffix(2).map(\.name.exact) == [decomposed.exact, composed.exact])
        #expect(fixture.log.last?.value != nil)
    }

    @Test func `a topic stored with the Kelvin sign gets its marker`() throws {
        var stored = Transaction(producerID: 7, timeoutMs: 1)
        (stored.state, stored.partitions) = (.prepareCommit, ["\u{212A}": [0]])
        try fixture.shard.replay(stored.record("t"))
        fixture.shard.wake()
        #expect(fixture.shard.takeEndings().first?.partitions == ["K": [0]])
    }
}
