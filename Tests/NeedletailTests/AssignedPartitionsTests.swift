import Client
import Records
import Testing
import Vocabulary

@testable import Needletail

/// Starts with offsets 10 to 12 fetched, and offset 10 held by the application.
final class AssignedPartitionsTests {
    private let place = TopicPartition(topic: "t", partition: 0)
    private var partitions = AssignedPartitions(start: .beginning, hasGroup: true)

    init() throws {
        partitions.assign([place])
        #expect(start(committed: 10) == .offset(10))
        var builder = BatchBuilder()
        for value: UInt8 in 0..<3 { builder.append(timestamp: 0, key: nil, value: [value]) }
        partitions.add(FetchedChunk(place: place, response: builder.finish(baseOffset: 10), from: 10))
        #expect(try read() == 10)
    }

    private func read() throws -> Int64? { try partitions.take(atMost: 1) { $0[$1.lowerBound].offset } }

    private func start(committed: Int64) -> ReadStart? {
        partitions.resolve(partitions.awaitingCommitted, committed: [place: committed])
        return partitions.takeChanges().first?.start
    }

    @Test func `a revoked partition waits for its held record, and returns no other`() throws {
        partitions.assign([])
        #expect(partitions.holdsRevoked && partitions.uncommitted(includesHeld: false)[place]?.offset == 10)
        #expect(try read() == nil)
        #expect(!partitions.holdsRevoked && partitions.uncommitted(includesHeld: false)[place]?.offset == 11)
    }

    @Test func `a late commit does not apply to a partition that was lost and regained`() {
        let positions = partitions.uncommitted(includesHeld: true)
        partitions.assign([])
        partitions.dropRevoked()
        partitions.assign([place])
        #expect(partitions.hasDroppedUncommitted && partitions.stillAssigned(positions).isEmpty)
        #expect(start(committed: 11) == .offset(11))
    }

    @Test(arguments: [Int64(10), 11])
    func `a rewind follows the outcome of its transaction`(committed: Int64) {
        partitions.rewind()
        #expect(start(committed: committed) == .offset(Offset(committed)))
    }

    @Test func `a re-created topic forgets the old positions`() {
        let positions = partitions.uncommitted(includesHeld: true)
        for id: UInt64 in 1...2 { partitions.noteID(TopicID(high: id, low: id), of: "t") }
        #expect(partitions.stillAssigned(positions).isEmpty && start(committed: 10) == .offset(10))
    }

    @Test func `an unconfirmed seek is not committed automatically`() {
        partitions.seek(place, to: .offset(1000))
        #expect(partitions.uncommitted(includesHeld: false).isEmpty)
    }

    @Test func `a rebalance before the first commit does not move latest on`() {
        partitions = AssignedPartitions(start: .end, hasGroup: true)
        for expected in [ReadStart.end, .offset(7)] {
            partitions.assign([place])
            partitions.resolve([place], committed: [:])
            #expect(partitions.takeChanges().first?.start == expected)
            partitions.didLocate(place, at: 7)
            partitions.assign([])
            partitions.dropRevoked()
        }
    }

    @Test func `one read joins small fetches`() throws {
        var builder = BatchBuilder()
        for offset: Int64 in 13...15 {
            builder.append(timestamp: 0, key: nil, value: [0])
            partitions.add(
                FetchedChunk(place: place, response: builder.finish(baseOffset: offset), from: Offset(offset))
            )
        }
        _ = try [read(), read()]
        let offsets = try partitions.take(atMost: 10) { $0[$1].map(\.offset) }
        #expect(offsets == [13, 14, 15])
    }

    @Test func `fetched records are processed before a later fetch fails`() throws {
        #expect(try [read(), read()] == [11, 12] && !partitions.hasProcessed(place, upTo: 13))
        #expect(try read() == nil && partitions.hasProcessed(place, upTo: 13))
    }
}
