import HashTreeCollections
import Testing

@testable import Transactions

struct TransactionExpiryTests {
    @Test(arguments: [true, false])
    func `a failover does not move the expiry of an id`(isClockCompared: Bool) throws {
        let fixture = Fixture { $0.expirationMs = 100_000 }
        _ = fixture.begin()
        fixture.sleep(ms: 60_000)
        try fixture.failOver(isClockCompared: isClockCompared)
        fixture.sleep(ms: 39_999)
        #expect(fixture.shard.transactions.count == 1)
        fixture.sleep(ms: 1)
        #expect(fixture.shard.transactions.isEmpty)
    }
}
