import Client
import Records
import Testing
import Vocabulary

@testable import ClientSessions

/// Starts with offsets 10 to 12 fetched in leader epoch 4, and offset 10 held by the application.
final class AssignedPartitionsTests {
    private let place = TopicPartition(topic: "t", partition: 0)
    private var settings = ConsumerSettings(topics: ["t"])
    private var partitions: AssignedPartitions

    init() throws {
        settings.group = ConsumerSettings.Group(name: "g", memberID: "m")
        partitions = AssignedPartitions(settings)
        partitions.assign([place])
        #expect(start(committed: 10)?.offset == 10)
        fetch([10..<13])
        #expect(try read() == [10])
    }

    private func fetch(_ batches: [Range<Int64>], valueBytes: Int = 1) {
        let bytes = batches.flatMap { offsets in
            var builder = BatchBuilder(codec: .zstd)
            for _ in offsets {
                builder.append(timestamp: 0, key: nil, value: Array(repeating: 0, count: valueBytes))
            }
            var batch = builder.finish()
            batch.withUnsafeMutableBytes { stamp($0, baseOffset: offsets.lowerBound, leaderEpoch: 4) }
            return batch
        }
        partitions.add(FetchedChunk(place: place, response: bytes, from: Offset(batches[0].lowerBound)))
    }

    private func read(_ count: Int = 1) throws -> [Int64] {
        var offsets: [Int64] = []
        partitions.confirm()
        _ = try partitions.read(atMost: count) { record, _, _, _ in
            offsets.append(record.offset.value)
            return true
        }
        return offsets
    }

    private func start(committed: Int64?) -> ReadPosition? {
        partitions.didLookUp(
            place, lookup: partitions.lookups[place], stored: committed.map { ReadPosition(offset: $0) })
        return partitions.takeChanges().first?.progress?.position
    }

    private func restart(_ change: (inout ConsumerSettings) -> Void) {
        change(&settings)
        partitions = AssignedPartitions(settings)
        partitions.assign([place])
    }

    private func loseAndRegain() {
        partitions.assign([])
        partitions.dropRevoked()
        partitions.assign([place])
    }

    private var processed: ReadPosition? {
        partitions.checkpoints(includesUnprocessed: false)[place]?.position
    }

    @Test func `a revoked partition waits for its held record, and returns no other`() throws {
        partitions.assign([])
        #expect(partitions.holdsRevoked && processed == nil)
        #expect(try read() == [])
        #expect(!partitions.holdsRevoked && processed?.offset == 11)
    }

    @Test func `a late commit does not apply to a partition that was lost and regained`() {
        let checkpoints = partitions.checkpoints(includesUnprocessed: true)
        loseAndRegain()
        #expect(
            partitions.hasDroppedUncommitted && checkpoints.count == 1
                && partitions.valid(checkpoints).isEmpty)
        #expect(start(committed: 12)?.offset == 12)
    }

    @Test func `a regained partition continues after its processed records if nobody has committed`() throws {
        #expect(try read() == [11])
        loseAndRegain()
        #expect(start(committed: 10)?.offset == 11)
    }

    @Test(arguments: [Int64(10), 11])
    func `a rewind follows the outcome of its transaction`(committed: Int64) {
        partitions.rewind([], includesUncommitted: true)
        #expect(start(committed: committed)?.offset == committed)
    }

    @Test func `a lookup from before a rewind is ignored`() {
        loseAndRegain()
        let early = partitions.lookups[place]
        partitions.rewind([place], includesUncommitted: false)
        partitions.didLookUp(place, lookup: early, stored: ReadPosition(offset: 10))
        #expect(start(committed: 11)?.offset == 11)
    }

    @Test func `a re-created topic forgets the old positions`() {
        let checkpoints = partitions.checkpoints(includesUnprocessed: true)
        for id: UInt64 in 1...2 { partitions.noteID(TopicID(high: id, low: id), of: "t") }
        partitions.assign([place])
        #expect(partitions.valid(checkpoints).isEmpty && start(committed: nil) == nil)
    }

    @Test func `a position keeps its leader epoch across a pause and in a commit`() {
        partitions.confirm()
        for isPaused in [true, false] { partitions.setPaused(isPaused, [place]) }
        #expect(
            [start(committed: nil), processed].allSatisfy { $0 == ReadPosition(offset: 11, leaderEpoch: 4) })
    }

    @Test(arguments: [(Int64(10), Int32(4)), (11, 4), (12, -1)])
    func `only a seek forward loses the leader epoch`(offset: Int64, epoch: Int32) {
        partitions.seek(place, to: .offset(Offset(offset)))
        #expect(start(committed: nil) == ReadPosition(offset: offset, leaderEpoch: epoch))
    }

    @Test func `an unconfirmed record can be returned again`() {
        partitions.returnUnconfirmed()
        #expect(start(committed: nil)?.offset == 10)
    }

    @Test func `a new reader gets the record that the last one held`() {
        partitions.changeReader()
        #expect(start(committed: nil)?.offset == 10 && processed?.offset == 10)
    }

    @Test func `a new reader continues after a committed record, and keeps what was fetched`() throws {
        partitions.didCommit(partitions.prepareCommit())
        partitions.changeReader()
        #expect(try read() == [11])
    }

    @Test func `a new reader follows a seek past the held record`() {
        partitions.seek(place, to: .offset(Offset(12)))
        partitions.changeReader()
        #expect(start(committed: nil)?.offset == 12)
    }

    @Test func `an unconfirmed seek is not committed automatically`() {
        partitions.seek(place, to: .offset(1000))
        #expect(processed == nil)
    }

    @Test func `a seek back to a returned record is committed without a fetch`() {
        partitions.confirm()
        partitions.didCommit(partitions.checkpoints(includesUnprocessed: false))
        partitions.seek(place, to: .offset(10))
        #expect(processed?.offset == 10)
    }

    @Test func `a rebalance before the first commit does not move latest on`() {
        restart { $0.start = .end }
        #expect(start(committed: nil) == nil)
        partitions.didLocate(place, at: 7)
        loseAndRegain()
        #expect(start(committed: nil)?.offset == 7)
    }

    @Test func `a truncation does not commit a held record`() throws {
        #expect(try read(2) == [11, 12])
        partitions.move(place, to: .offset(12), isSought: false)
        #expect(processed?.offset == 11)
    }

    @Test func `an abort returns to a seek that came before the lookup`() throws {
        restart { _ in }
        partitions.seek(place, to: .offset(3))
        #expect(start(committed: 90)?.offset == 3)
        fetch([3..<5])
        #expect(try read() == [3])
        partitions.rewind([], includesUncommitted: true)
        #expect(start(committed: 90)?.offset == 3)
    }

    @Test(arguments: [(Int64(10), Int64(3)), (12, 12)])
    func `a seek survives a rebalance unless another member commits`(committed: Int64, expected: Int64) {
        partitions.seek(place, to: .offset(3))
        loseAndRegain()
        #expect(start(committed: committed)?.offset == expected)
    }

    @Test func `a commit from before a seek does not cover later records`() throws {
        let early = partitions.checkpoints(includesUnprocessed: true)
        partitions.seek(place, to: .offset(3))
        _ = partitions.takeChanges()
        fetch([3..<5])
        #expect(try read() == [3])
        partitions.didCommit(early)
        #expect(processed?.offset == 3)
        partitions.rewind([], includesUncommitted: true)
        #expect(start(committed: 11)?.offset == 3)
    }

    @Test func `only a seek moves the committed offset back`() throws {
        let early = partitions.checkpoints(includesUnprocessed: true)
        #expect(try read() == [11])
        partitions.didCommit(partitions.checkpoints(includesUnprocessed: true))
        #expect(partitions.newest(early).isEmpty)
        partitions.seek(place, to: .offset(3))
        #expect(partitions.newest(partitions.checkpoints(includesUnprocessed: true)).count == 1)
    }

    @Test func `a record that outlasts the membership is not repeated`() {
        partitions.assign([])
        partitions.dropRevoked()
        partitions.confirm()
        partitions.assign([place])
        #expect(start(committed: 10)?.offset == 11)
    }

    @Test func `a seek does not commit a held record`() {
        partitions.seek(place, to: .offset(20))
        _ = partitions.takeChanges()
        fetch([20..<21])
        #expect(processed == nil)
        partitions.confirm()
        #expect(processed?.offset == 20)
    }

    @Test func `a commit from before a seek leaves the rest of its records uncommitted`() throws {
        let early = partitions.checkpoints(includesUnprocessed: true)
        #expect(try read(2) == [11, 12])
        partitions.seek(place, to: .offset(50))
        partitions.didCommit(early)
        partitions.rewind([], includesUncommitted: true)
        #expect(start(committed: 11)?.offset == 11)
    }

    @Test func `an abort keeps a seek that leads further back`() {
        partitions.seek(place, to: .offset(3))
        partitions.rewind([], includesUncommitted: true)
        #expect(start(committed: 10)?.offset == 3)
    }

    @Test(arguments: ["lost", "regained", "read again", "lost again"], [Int64(10), 13])
    func `an abort undoes a seek that followed the loss of the partition`(state: String, committed: Int64)
        throws
    {
        partitions.assign([])
        partitions.dropRevoked()
        if state != "lost" {
            partitions.assign([place])
            _ = start(committed: committed)
        }
        partitions.seek(place, to: .offset(11))
        if state == "read again" {
            _ = partitions.takeChanges()
            fetch([11..<13])
            #expect(try read() == [11])
        }
        if state == "lost again" { partitions.assign([]) }
        partitions.dropRevoked()
        partitions.rewind([], includesUncommitted: true)
        partitions.assign([place])
        #expect(start(committed: committed)?.offset == committed)
    }

    @Test func `an abort keeps a seek that followed a reported loss`() {
        loseAndRegain()
        #expect(partitions.takeLoss())
        partitions.seek(place, to: .offset(50))
        partitions.rewind([], includesUncommitted: true)
        #expect(start(committed: 10)?.offset == 50)
    }

    @Test(arguments: [false, true])
    func `a throw undoes a seek that followed the loss of the partition`(isRegained: Bool) {
        partitions.assign([])
        partitions.dropRevoked()
        if isRegained { partitions.assign([place]) }
        partitions.seek(place, to: .offset(12))
        partitions.returnUnconfirmed()
        partitions.assign([place])
        #expect(start(committed: 10)?.offset == 10)
    }

    @Test func `a seek passes no records that a revocation discards after their loss`() throws {
        try regainDuringRevocation()
        partitions.confirm()
        loseAndRegain()
        partitions.seek(place, to: .offset(1))
        partitions.finishRebalance()
        #expect(start(committed: 0)?.offset == 0)
    }

    @Test func `a seek survives the consumer's own unconfirmed commit`() {
        partitions.willCommit(partitions.prepareCommit())
        partitions.seek(place, to: .offset(3))
        loseAndRegain()
        #expect(start(committed: 11)?.offset == 3)
    }

    @Test(arguments: [false, true])
    func `a seek before the first lookup survives a revocation`(isDropped: Bool) {
        restart { _ in }
        partitions.seek(place, to: .offset(3))
        if isDropped { loseAndRegain() } else { partitions.assign([]) }
        _ = start(committed: 10)
        let checkpoints = partitions.prepareCommit()
        #expect(
            checkpoints[place]?.position.offset == 3 && partitions.omittedSeeks(from: checkpoints).isEmpty)
    }

    private func unassignHeldRecord(commitsAutomatically: Bool) throws {
        restart { [group = settings.group] in
            $0 = ConsumerSettings(topics: [])
            $0.group = group
            $0.group?.commitsAutomatically = commitsAutomatically
        }
        _ = start(committed: 10)
        fetch([10..<13])
        #expect(try read() == [10])
        partitions.assign([])
    }

    @Test(arguments: [false, true], [false, true])
    func `a partition that the application assigns again repeats its held record`(
        isAutomatic: Bool, seeks: Bool
    ) throws {
        try unassignHeldRecord(commitsAutomatically: isAutomatic)
        if seeks { partitions.seek(place, to: .offset(50)) }
        partitions.assign([place])
        #expect(start(committed: 10)?.offset == (seeks ? 50 : 10))
    }

    @Test func `the offset of a removed partition is not renewed`() throws {
        try unassignHeldRecord(commitsAutomatically: true)
        partitions.requireRenewal()
        #expect(processed == nil)
    }

    @Test func `a commit includes a removed partition only until the next read`() throws {
        try unassignHeldRecord(commitsAutomatically: false)
        #expect(partitions.prepareCommit()[place]?.position.offset == 11)
        partitions.confirm()
        #expect(partitions.prepareCommit().isEmpty && partitions.takeLoss())
    }

    @Test(arguments: [false, true])
    func `a commit includes a revoked partition only until its handler returns`(shutsDown: Bool) throws {
        try regainDuringRevocation()
        if shutsDown { partitions.announceShutdown() } else { partitions.assign([]) }
        partitions.confirm()
        #expect(partitions.prepareCommit()[place]?.position.offset == 2)
        partitions.finishRebalance()
        #expect(partitions.prepareCommit().isEmpty && partitions.takeLoss())
    }

    @Test(arguments: [false, true])
    func `a revoked partition is fetched only until its seek has an offset`(isDropped: Bool) {
        partitions.assign([])
        partitions.seek(place, to: .beginning)
        #expect(partitions.unresolvedSeek(expecting: []) == place)
        #expect(partitions.takeChanges().first?.progress?.start == .beginning)
        if isDropped { partitions.dropRevoked() }
        fetch([3..<5])
        #expect(partitions.prepareCommit()[place]?.position.offset == (isDropped ? nil : 3))
        #expect(!partitions.isReadable && partitions.takeChanges().map { $0.progress == nil } == [true])
    }

    private func regainDuringRevocation() throws {
        restart {
            $0.reportsRebalances = true
            $0.group?.commitsAutomatically = false
        }
        _ = (start(committed: 0), partitions.nextRebalance())
        partitions.finishRebalance()
        fetch([0..<2])
        #expect(try read(2) == [0, 1])
        partitions.assign([])
        #expect(partitions.nextRebalance()?.kind == .revoked)
        partitions.assign([place])
    }

    @Test func `a partition that returns during its revocation repeats its uncommitted records`() throws {
        try regainDuringRevocation()
        partitions.finishRebalance()
        #expect(start(committed: 0)?.offset == 0 && partitions.hasDroppedUncommitted)
    }

    @Test func `a revocation can commit a partition that has returned meanwhile`() throws {
        try regainDuringRevocation()
        let checkpoints = partitions.checkpoints(includesUnprocessed: true)
        #expect(checkpoints[place]?.position.offset == 2)
        partitions.didCommit(checkpoints)
        partitions.finishRebalance()
        #expect(start(committed: 2)?.offset == 2 && !partitions.hasDroppedUncommitted)
    }

    @Test(arguments: ["throw", "abort", "rebalance"], [Int64(3), 50])
    func `a seek to a time passes no record that must be returned again`(cause: String, found: Int64) {
        partitions.seek(place, to: .timestamp(99))
        switch cause {
        case "throw": partitions.returnUnconfirmed()
        case "abort": partitions.rewind([], includesUncommitted: true)
        default: loseAndRegain()
        }
        #expect(start(committed: 10) == nil)
        fetch([found..<found + 1])
        #expect(partitions.position(of: place)?.offset == min(found, 10))
        #expect(partitions.isReadable == (found < 10))
    }

    @Test func `a seek back and a seek forward do not commit a held record`() {
        for offset: Offset in [3, 20] { partitions.seek(place, to: .offset(offset)) }
        _ = partitions.takeChanges()
        fetch([20..<21])
        #expect(processed == nil)
    }

    @Test func `automatic commits after a seek neither suppress nor undo the commit of a held record`() throws
    {
        #expect(try read() == [11])
        let record = partitions.checkpoints(includesUnprocessed: true)
        partitions.seek(place, to: .offset(20))
        _ = partitions.takeChanges()
        fetch([20..<21])
        partitions.didCommit(partitions.checkpoints(includesUnprocessed: false))
        #expect(partitions.newest(record).count == 1)
        partitions.didCommit(record)
        #expect(processed == nil)
    }

    @Test func `records from before a seek may be committed in any order`() throws {
        let early = partitions.checkpoints(includesUnprocessed: true)
        #expect(try read() == [11])
        let late = partitions.checkpoints(includesUnprocessed: true)
        partitions.seek(place, to: .offset(20))
        partitions.didCommit(late)
        #expect(partitions.newest(early).isEmpty)
    }

    @Test func `a seek of a partition that was just given up applies when it returns`() {
        restart { $0.group = nil }
        partitions.assign([])
        partitions.seek(place, to: .offset(3))
        loseAndRegain()
        #expect(partitions.position(of: place)?.offset == 3)
    }

    @Test(arguments: [(Int64(3), Int64?.none), (11, 11), (1000, 12)])
    func `the records before an unconfirmed seek are committed`(target: Int64, expected: Int64?) throws {
        #expect(try read() == [11])
        partitions.seek(place, to: .offset(Offset(target)))
        partitions.confirm()
        #expect(processed?.offset == expected)
        partitions.didCommit(partitions.checkpoints(includesUnprocessed: false))
        #expect(processed == nil)
    }

    @Test(arguments: [false, true])
    func `only a non-member commits an unchanged offset again`(isMember: Bool) throws {
        let group = GroupParticipant(
            try #require(settings.group), topics: isMember ? ["t"] : [], partitions, SessionReports())
        var cluster = Cluster(Cluster.Settings(bootstrap: [Endpoint(host: "h", port: 1)]))
        for ms: Int64 in [0, 30_000] {
            #expect(processed == nil)
            let now = Instant(nanoseconds: 0).adding(milliseconds: ms)
            _ = group.advance(&cluster, readAt: now, at: now)
        }
        #expect(processed?.offset == (isMember ? nil : 10))
        partitions.didCommit(partitions.checkpoints(includesUnprocessed: false))
        #expect(processed == nil)
    }

    @Test(arguments: [false, true])
    func `a waiting seek does not apply to a re-created topic`(isRecreated: Bool) {
        restart { $0.group = nil }
        let other = TopicPartition(topic: "t", partition: 1)
        partitions.seek(other, to: .offset(7))
        for id: UInt64 in isRecreated ? [1, 2] : [1] {
            partitions.noteID(TopicID(high: id, low: id), of: "t")
        }
        partitions.assign([other])
        #expect(partitions.position(of: other)?.offset == (isRecreated ? nil : 7))
    }

    @Test func `a seek back to the known offset undoes an unconfirmed commit`() throws {
        partitions.seek(place, to: .offset(50))
        let store = OffsetStore(
            group: try #require(settings.group), partitions: partitions, channel: CoordinatorChannel(),
            reports: SessionReports())
        store.commit(
            partitions.checkpoints(includesUnprocessed: true), as: nil, fail: { _, _ in }, then: { _ in })
        partitions.seek(place, to: .offset(10))
        #expect(processed?.offset == 10)
        partitions.didCommit(partitions.checkpoints(includesUnprocessed: false))
        #expect(processed == nil)
    }

    @Test func `one read joins small fetches`() throws {
        for offset: Int64 in 13...15 { fetch([offset..<offset + 1]) }
        #expect(try read(4) == [11, 12, 13, 14] && read(4) == [15])
    }

    @Test func `a batch is decompressed only when the reader reaches it`() throws {
        restart { $0.decompressedBytesMax = 5000 }
        _ = start(committed: 0)
        fetch([0..<2, 2..<50], valueBytes: 1000)
        #expect(try read(10) == [0, 1])
        #expect(throws: SessionError.self) { try read() }
        #expect(processed?.offset == 2)
    }

    @Test func `records wait for their assignment event, and a revocation for its event`() throws {
        restart { $0.reportsRebalances = true }
        _ = start(committed: 0)
        fetch([0..<1])
        #expect(try read() == [] && partitions.nextRebalance()?.kind == .assigned)
        partitions.finishRebalance()
        #expect(try read() == [0])
        partitions.assign([])
        #expect(try read() == [] && partitions.nextRebalance()?.kind == .revoked && partitions.holdsRevoked)
        partitions.finishRebalance()
        #expect(!partitions.holdsRevoked && partitions.nextRebalance() == nil)
    }

    @Test func `a regained partition commits nothing before its lookup`() throws {
        #expect(try read() == [11])
        #expect(processed?.offset == 11)
        loseAndRegain()
        #expect(processed == nil)
        _ = start(committed: 10)
        #expect(processed?.offset == 11)
    }

    @Test(arguments: [(Int64(1), Int64(1)), (9, 5)], [false, true])
    func `an abort keeps an assignment's seek back, despite an earlier loss`(
        seek: (target: Int64, expected: Int64), isLookedUp: Bool
    ) throws {
        try regainDuringRevocation()
        partitions.confirm()
        partitions.finishRebalance()
        if isLookedUp { _ = start(committed: 5) }
        #expect(partitions.nextRebalance()?.kind == .assigned)
        partitions.seek(place, to: .offset(Offset(seek.target)))
        partitions.finishRebalance()
        _ = start(committed: 5)
        partitions.rewind([], includesUncommitted: true)
        #expect(start(committed: 5)?.offset == seek.expected)
    }

    @Test func `a commit omits a seek after the partition has moved, until it returns`() {
        partitions.assign([])
        partitions.dropRevoked()
        for sought in [place, TopicPartition(topic: "t", partition: 1)] {
            partitions.seek(sought, to: .offset(3))
        }
        #expect(partitions.omittedSeeks(from: partitions.prepareCommit()) == [place])
        partitions.assign([place])
        #expect(start(committed: 10)?.offset == 3)
        #expect(partitions.omittedSeeks(from: partitions.prepareCommit()).isEmpty)
    }

    @Test func `each event reports a repeated seek in a moved partition once`() {
        func isReported() -> Bool {
            partitions.seek(place, to: .offset(3))
            return partitions.takeError(forSeeks: partitions.omittedSeeks(from: [:])) != nil
        }
        restart { $0.reportsRebalances = true }
        _ = partitions.nextRebalance()
        partitions.assign([])
        partitions.dropRevoked()
        for kind: Rebalance.Kind in [.assigned, .lost] {
            for isFirst in [true, false] {
                #expect(partitions.nextRebalance()?.kind == kind && isReported() == isFirst)
            }
            partitions.finishRebalance()
        }
        #expect([isReported(), isReported()] == [true, true])
    }
}
