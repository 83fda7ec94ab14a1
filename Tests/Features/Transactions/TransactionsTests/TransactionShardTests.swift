import Coordinators
import HashTreeCollections
import Messages
import Testing
import Vocabulary

@testable import Transactions

struct TransactionShardTests {
    typealias Identity = Fixture.Identity
    private let fixture = Fixture()

    private func started(_ id: String = "t") throws -> Identity { try #require(try fixture.begin(id: id)?.get()) }

    // MARK: - Every state with every request

    /// Brings the id into a state, by a client of one generation.
    /// - Returns: what its producer has then.
    private func bring(_ fixture: Fixture, to state: Transaction.State, own: Bool) throws -> Identity {
        var producer = try #require(try fixture.begin()?.get())
        if state == .empty { return producer }
        #expect(fixture.add(producer, own: own) == ErrorCode.none)
        if state == .ongoing { return producer }
        let isCommit = state == .prepareCommit || state == .completeCommit
        if own { producer = try #require(try fixture.end(producer, commit: isCommit)?.get()) } else { #expect(fixture.endOld(producer, commit: isCommit) == ErrorCode.none) }
        if state == .completeCommit || state == .completeAbort { fixture.writeMarkers() }
        return producer
    }

    /// What an old client's EndTxn is told; nil: it waits.
    private static let oldEnds: [(Transaction.State, commit: Bool, ErrorCode?)] = [
        (.empty, true, .invalidTxnState), (.empty, false, .invalidTxnState), (.ongoing, true, ErrorCode.none), (.ongoing, false, ErrorCode.none),
        (.prepareCommit, true, nil), (.prepareCommit, false, .invalidTxnState), (.prepareAbort, true, .invalidTxnState), (.prepareAbort, false, nil),
        (.completeCommit, true, ErrorCode.none), (.completeCommit, false, .invalidTxnState), (.completeAbort, true, .invalidTxnState),
        (.completeAbort, false, ErrorCode.none),
    ]

    @Test(arguments: oldEnds) func `an old client ends a transaction`(state: Transaction.State, commit: Bool, error: ErrorCode?) throws {
        let producer = try bring(fixture, to: state, own: false)
        #expect(fixture.state() == state)
        #expect(fixture.endOld(producer, commit: commit) == error)
        let late = Identity(id: producer.id, epoch: producer.epoch - 1)
        #expect(fixture.endOld(late, commit: commit) == .producerFenced)
        #expect(fixture.endOld(late, commit: commit, version: 1) == .invalidProducerEpoch)
        #expect(fixture.endOld(Identity(id: 5, epoch: 0), commit: commit) == .invalidProducerIdMapping)
    }

    /// What EndTxn 5 is told with the epoch that the producer has: the next one, an error, or nothing yet.
    private static let ends: [(Transaction.State, commit: Bool, next: Int16?, ErrorCode?)] = [
        (.empty, true, nil, .invalidTxnState), (.empty, false, 1, nil), (.ongoing, true, 1, nil), (.ongoing, false, 1, nil),
        (.prepareCommit, true, nil, nil), (.prepareCommit, false, nil, nil), (.prepareAbort, true, nil, nil), (.prepareAbort, false, nil, nil),
        (.completeCommit, true, nil, .invalidTxnState), (.completeCommit, false, 2, nil), (.completeAbort, true, nil, .invalidTxnState),
        (.completeAbort, false, 2, nil),
    ]

    @Test(arguments: ends) func `a client with an epoch for each transaction ends one`(state: Transaction.State, commit: Bool, next: Int16?, error: ErrorCode?) throws {
        let producer = try bring(fixture, to: state, own: true)
        let told = fixture.end(producer, commit: commit)
        #expect(told == (next.map { .success(Identity(id: producer.id, epoch: $0)) } ?? error.map { .failure($0) }))
    }

    /// The same with the epoch before: it has not heard the answer to its last EndTxn.
    @Test(arguments: [Transaction.State.completeCommit, .completeAbort], [true, false])
    func `who did not hear how a transaction ended asks again`(state: Transaction.State, commit: Bool) throws {
        let producer = try bring(fixture, to: state, own: true)
        let told = fixture.end(Identity(id: producer.id, epoch: producer.epoch - 1), commit: commit)
        #expect(told == ((state == .completeCommit) == commit ? .success(producer) : .failure(commit ? .producerFenced : .invalidTxnState)))
    }

    @Test(arguments: Transaction.State.allCases, [false, true]) func `partitions are added in every state but on the way to an end`(state: Transaction.State, own: Bool) throws {
        let producer = try bring(fixture, to: state, own: own)
        #expect(fixture.add(Identity(id: producer.id, epoch: producer.epoch + 1), 1, own: own) == .producerFenced)
        if producer.epoch > 0 { #expect(fixture.add(Identity(id: producer.id, epoch: producer.epoch - 1), 1, own: own) == .producerFenced) }
        #expect(fixture.add(Identity(id: 5, epoch: 0), 1, own: own) == .invalidProducerIdMapping)
        let answer = fixture.addSoon(producer, ["orders": [1]], own: own)
        #expect(answer() == (state == .prepareCommit || state == .prepareAbort ? nil : [ErrorCode.none]))
        fixture.writeMarkers()
        #expect(answer() == [ErrorCode.none], "who waited goes on")
        #expect(fixture.state() == .ongoing)
        #expect(fixture.shard.transactions["t"]!.partitions == ["orders": state == .ongoing ? [0, 1] : [1]])
    }

    @Test(arguments: Transaction.State.allCases, [false, true]) func `a producer that begins anew fences the last one`(state: Transaction.State, own: Bool) throws {
        let old = try bring(fixture, to: state, own: own)
        let answer = fixture.beginSoon()
        switch state {
        case .ongoing:
            #expect(Fixture.outcome(answer()) == .failure(.concurrentTransactions))
            #expect(fixture.endings.map(\.isCommit) == [false])
            #expect(fixture.endings[0].epoch == old.epoch + 1, "the marker fences, too")
        case .prepareCommit, .prepareAbort: #expect(answer() == nil)
        default: #expect(Fixture.outcome(answer()) == .success(Identity(id: old.id, epoch: old.epoch + 1)))
        }
        fixture.writeMarkers()
        let next = state == .ongoing ? fixture.begin() : Fixture.outcome(answer())
        #expect(next == .success(Identity(id: old.id, epoch: old.epoch + (state == .ongoing ? 2 : 1))))
        #expect(fixture.add(old) == .producerFenced)
        #expect(fixture.end(old, commit: true) == .failure(.producerFenced))
    }

    // MARK: - Rules of their own

    @Test func `a producer that lost an answer gets the same epoch again`() throws {
        let first = try started()
        #expect(fixture.begin(first) == .success(Identity(id: first.id, epoch: 1)))
        #expect(fixture.begin(first) == .success(Identity(id: first.id, epoch: 1)))
        #expect(fixture.begin() == .success(Identity(id: first.id, epoch: 2)))
        #expect(fixture.begin(first) == .failure(.producerFenced))
        #expect(fixture.begin(first, version: 3) == .failure(.invalidProducerEpoch))
    }

    @Test(arguments: [0, -1, 900_001]) func `a timeout lies within bounds`(ms: Int32) {
        #expect(fixture.begin(timeoutMs: ms) == .failure(.invalidTransactionTimeout))
        #expect(fixture.begin(timeoutMs: 900_000) != .failure(.invalidTransactionTimeout))
    }

    @Test func `a transaction that takes too long is aborted, and its producer fenced`() throws {
        let slow = try #require(try fixture.begin(timeoutMs: 1000)?.get())
        #expect(fixture.add(slow) == ErrorCode.none)
        fixture.sleep(ms: 999)
        #expect(fixture.endings.isEmpty)
        fixture.sleep(ms: 1)
        #expect(fixture.endings.map(\.isCommit) == [false])
        #expect(fixture.endOld(slow, commit: true) == .producerFenced)
        fixture.writeMarkers()
        #expect(fixture.state() == .completeAbort)
        #expect(fixture.begin() == .success(Identity(id: slow.id, epoch: 2)))
    }

    @Test func `who waits for an end does not wait for long`() throws {
        let producer = try started()
        #expect(fixture.add(producer) == ErrorCode.none)
        #expect(fixture.endOld(producer, commit: true) == ErrorCode.none)
        let answer = fixture.addSoon(producer, ["orders": [1]])
        fixture.sleep(ms: 99)
        #expect(answer() == nil)
        fixture.sleep(ms: 1)
        #expect(answer() == [.concurrentTransactions])
        #expect(fixture.state() == .prepareCommit)
    }

    @Test func `one unknown partition keeps all others out`() throws {
        let producer = try started()
        #expect(fixture.addSoon(producer, ["orders": [0, 3], "missing": [0]])() == [.unknownTopicOrPartition, .operationNotAttempted, .unknownTopicOrPartition])
        #expect(fixture.state() == .empty)
        #expect(fixture.addSoon(producer, [:])() == [], "and no partition is no transaction")
        #expect(fixture.state() == .empty)
    }

    @Test func `a partition may ask whether it is covered`() throws {
        let producer = try started()
        #expect(fixture.add(producer, verifyOnly: true) == .transactionAbortable)
        #expect(fixture.add(producer) == ErrorCode.none)
        #expect(fixture.add(producer, verifyOnly: true) == ErrorCode.none)
        #expect(fixture.add(producer, 1, verifyOnly: true) == .transactionAbortable)
    }

    @Test func `when epochs are used up there is a new producer id`() throws {
        var producer = try started()
        fixture.shard.transactions["t"]!.epoch = Transaction.epochMax
        producer.epoch = Transaction.epochMax
        #expect(fixture.add(producer, own: true) == ErrorCode.none)
        let next = try #require(try fixture.end(producer, commit: true)?.get())
        #expect(next.id != producer.id && next.epoch == 0)
        #expect(fixture.endings.map(\.producerID) == [producer.id] && fixture.endings[0].epoch == .max)
        let answer = fixture.addSoon(next, ["orders": [1]], own: true)
        #expect(answer() == nil)
        fixture.writeMarkers()
        #expect(answer() == [ErrorCode.none])
        // The last epoch of all fences, and is nobody's.
        #expect(fixture.add(Identity(id: producer.id, epoch: .max)) == .invalidProducerIdMapping)
    }

    @Test func `an answer that was lost when epochs were used up can be had again`() throws {
        var producer = try started()
        fixture.shard.transactions["t"]!.epoch = Transaction.epochMax
        producer.epoch = Transaction.epochMax
        #expect(fixture.add(producer, own: true) == ErrorCode.none)
        let next = fixture.end(producer, commit: true)
        fixture.writeMarkers()
        #expect(fixture.end(producer, commit: true) == next)
    }

    @Test func `a producer whose last epoch is aborted for it goes on with a new id`() throws {
        var producer = try #require(try fixture.begin(timeoutMs: 1000)?.get())
        fixture.shard.transactions["t"]!.epoch = Transaction.epochMax
        producer.epoch = Transaction.epochMax
        #expect(fixture.add(producer, own: true) == ErrorCode.none)
        fixture.sleep(ms: 1000)
        fixture.writeMarkers()
        let next = try #require(try fixture.end(producer, commit: false)?.get())
        #expect(next.id != producer.id && next.epoch == 0)
        #expect(fixture.add(next, own: true) == ErrorCode.none)
    }

    @Test func `what began with an epoch of its own ends with that, however its client asks`() throws {
        let producer = try started()
        #expect(fixture.add(producer, own: true) == ErrorCode.none)
        #expect(fixture.endOld(producer, commit: true) == ErrorCode.none)
        #expect(fixture.endings.map(\.epoch) == [producer.epoch + 1])
        fixture.writeMarkers()
        #expect(fixture.add(producer, own: true) == .producerFenced, "a late batch does not open it again")
    }

    @Test func `all ids of a broker together have a bound`() throws {
        let producer = try started()
        fixture.others.add(512 << 20)
        #expect(fixture.begin(id: "another") == .failure(.coordinatorNotAvailable))
        #expect(fixture.add(producer) == .coordinatorNotAvailable)
        #expect(fixture.shard.takeRefusedForMemory())
        fixture.others.add(-256 << 20)
        #expect(fixture.add(producer) == ErrorCode.none, "a failover can exceed the limit")
        fixture.others.add(-256 << 20)
        #expect(try started("another").epoch == 0)
        // Those that nobody has used for long make room.
        fixture.others.add(192 << 20)
        #expect(fixture.begin(id: "third") == .failure(.coordinatorNotAvailable))
        fixture.sleep(ms: 3_600_000)
        fixture.others.add(-600)
        #expect(try started("third").epoch == 0)
        #expect(fixture.shard.transactions["another"] == nil && fixture.state() != nil, "and none whose transaction is open")
    }

    @Test func `an id that nobody uses is forgotten`() throws {
        let producer = try started()
        fixture.sleep(ms: 604_799_999)
        #expect(fixture.add(producer) == ErrorCode.none)
        #expect(fixture.endOld(producer, commit: true) == ErrorCode.none)
        fixture.writeMarkers()
        fixture.sleep(ms: 604_799_999)
        #expect(fixture.state() == .completeCommit)
        fixture.sleep(ms: 1)
        #expect(fixture.state() == nil)
        #expect(fixture.log.last?.value == nil)
        #expect(fixture.add(producer) == .invalidProducerIdMapping)
    }

    // MARK: - Another coordinator

    @Test(arguments: Transaction.State.allCases, [false, true]) func `another coordinator goes on where the last one was`(state: Transaction.State, own: Bool) throws {
        let producer = try bring(fixture, to: state, own: own)
        var before = fixture.shard.transactions["t"]!
        before.renewedEpoch = -1  // Kafka's record has no field for it.
        try fixture.failOver()
        #expect(fixture.shard.transactions["t"] == before)
        #expect(fixture.endings.count == (before.isPrepared ? 1 : 0), "markers are sent again")
        fixture.writeMarkers()
        #expect(fixture.add(producer, own: own) == ErrorCode.none)
    }

    @Test func `a producer whose coordinator was away has time to end its transaction`() throws {
        let producer = try #require(try fixture.begin(timeoutMs: 1000)?.get())
        #expect(fixture.add(producer) == ErrorCode.none)
        fixture.sleep(ms: 900)
        try fixture.failOver()
        fixture.sleep(ms: 5000)
        #expect(fixture.endOld(producer, commit: true) == ErrorCode.none)
    }

    @Test func `without producer ids at hand new producers wait`() {
        fixture.producerIDs.refill(0..<0)
        #expect(fixture.begin() == .failure(.coordinatorLoadInProgress))
    }

    // MARK: - Operators

    @Test func `transactions are filtered by state, producer, age and name`() throws {
        _ = try started("idle-1")
        let busy = try started("busy-1")
        #expect(fixture.add(busy, id: "busy-1") == ErrorCode.none)
        fixture.sleep(ms: 5000)
        func list(_ change: (inout ListTransactionsRequest) -> Void) throws -> [String] {
            var request = ListTransactionsRequest()
            change(&request)
            let filter = try TransactionFilter(request, now: fixture.now.timestamp)
            return fixture.shard.transactions.filter { filter.wants($0.key.text, $0.value) }.map(\.key.text).sorted()
        }
        #expect(try list { _ in } == ["busy-1", "idle-1"])
        #expect(try list { $0.stateFilters = ["Ongoing"] } == ["busy-1"])
        #expect(try list { $0.stateFilters = ["Nonsense"] } == [])
        #expect(try list { $0.producerIdFilters = [busy.id] } == ["busy-1"])
        #expect(try list { ($0.stateFilters, $0.durationFilter) = (["Ongoing"], 4999) } == ["busy-1"])
        #expect(try list { ($0.stateFilters, $0.durationFilter) = (["Ongoing"], 5000) } == [])
        #expect(try list { $0.transactionalIdPattern = "i.*" } == ["idle-1"])
        #expect(throws: (any Error).self) { try list { $0.transactionalIdPattern = "[" } }
    }

    /// A batch that a leader let in may come to the log behind the marker: only an epoch of the marker's own keeps it out.
    @Test func `a transaction to which a leader has added a partition ends with its own epoch, however it began`() throws {
        let fixture = Fixture()
        let producer = try #require(try fixture.begin()?.get())
        #expect(fixture.add(producer, 0) == ErrorCode.none)
        #expect(fixture.add(producer, 1, own: true) == ErrorCode.none)
        #expect(fixture.endOld(producer, commit: true, version: 2) == ErrorCode.none)
        #expect(fixture.endings.map(\.hasOwnEpoch) == [true])
        #expect(fixture.endings[0].epoch == producer.epoch + 1)
    }
}
