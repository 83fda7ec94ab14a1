import RemoteLog
import Testing
import Vocabulary

struct RetentionHoldTests {
    private func minute(_ count: Int64) -> Instant { Instant(nanoseconds: count * 60_000_000_000) }

    @Test(arguments: [true, false])
    func `holds add up to five minutes while retention waits for each`(hasDelayed: Bool) {
        var hold = RetentionHold()
        hold.begin(at: minute(0))
        hold.begin(at: minute(2))
        hold.end(at: minute(3), hasDelayedRetention: hasDelayed)
        hold.end(at: minute(4), hasDelayedRetention: false)
        #expect(!hold.isOverdue(at: minute(9)))
        hold.begin(at: minute(10))
        #expect(!hold.isOverdue(at: minute(11)))
        #expect(hold.isOverdue(at: minute(12)) == hasDelayed)
        #expect(hold.isOverdue(at: minute(15)))
    }
}
