import Testing
import Vocabulary

@testable import Partitions

/// How far a replica is durable, by what its journal and the syncs of its files say.
struct DurableOffsetTests {
    @Test func `what the journal has counts once its write is on the disk`() {
        var durable = DurableOffset(5)
        durable.appended(5..<7, byteCount: 10, journalWrite: 1)
        durable.appended(7..<9, byteCount: 10, journalWrite: 1)
        durable.appended(9..<10, byteCount: 10, journalWrite: 2)
        #expect(durable.journaledBytes == 30)
        durable.journalWritten(upTo: 1)
        #expect(durable.value == 9)
        durable.journalWritten(upTo: 7)
        #expect(durable.value == 10)
        #expect(durable.inFiles == 5)
        #expect(durable.isContinuous)
    }

    @Test func `records in the files only hold back what the journal has behind them`() {
        var durable = DurableOffset(0)
        durable.appended(0..<2, byteCount: 1, journalWrite: 1)
        durable.appended(2..<4, byteCount: 1, journalWrite: nil)
        #expect(!durable.isContinuous)
        durable.appended(4..<6, byteCount: 1, journalWrite: 2)
        durable.journalWritten(upTo: 2)
        #expect(durable.value == 2)
        // A sync that began before they were appended.
        durable.filesSynced(upTo: 2)
        #expect(durable.value == 2)
        durable.filesSynced(upTo: 4)
        #expect(durable.value == 6)
        #expect(durable.isContinuous)
    }

    @Test func `a sync of the files covers all, whatever the journal does`() {
        var durable = DurableOffset(0)
        durable.appended(0..<2, byteCount: 1, journalWrite: 1)
        durable.appended(2..<4, byteCount: 1, journalWrite: nil)
        durable.filesSynced(upTo: 4)
        #expect(durable.value == 4)
        durable.journalWritten(upTo: 1)
        #expect(durable.value == 4)
    }

    @Test func `what was cut is not durable, and writes under way say nothing of what came in its place`() {
        var durable = DurableOffset(0)
        durable.appended(0..<8, byteCount: 1, journalWrite: 1)
        durable.appended(8..<9, byteCount: 1, journalWrite: nil)
        durable.limit(to: 3)
        #expect(durable.isContinuous)
        durable.appended(3..<6, byteCount: 1, journalWrite: 2)
        durable.journalWritten(upTo: 1)
        #expect(durable.value == 3)
        durable.journalWritten(upTo: 2)
        #expect(durable.value == 6)
    }
}
