import Admin
import Client
import ClientRuntime
import Synchronization
import Vocabulary

/// Passes records and commands to the producer's thread, in order. Senders wait while it is full.
final class SendQueue: Sendable {
    struct Item: Sendable {
        let record: RecordToSend
        let topic: String
        let byteCount: Int
        let receipt: Promise<DeliveryReceipt>?
    }

    enum Command: Sendable {
        case flush(Promise<Void>)
        case begin(Int, Promise<Void>)
        case commit(TransactionCoordination.GroupOffsets?, Promise<Void>)
        case abort(Int, Promise<Void>)
    }

    enum Entry: Sendable {
        case record(Item)
        indirect case command(Command)
    }

    private struct State {
        var entries: [Entry] = []
        var byteCount: Int = 0
        var waiters: [Promise<Void>] = []
        var openTransaction: Int?
        /// The thread returns within `pollMs`, so that a record needs no system call.
        var isPolled: Bool = false
        var isClosed: Bool = false
        var giveUpAt: Instant = .distantFuture
    }

    static let pollMs: Int64 = 1
    private static let hurriedMs: Int64 = 5000

    let wakeup: Wakeup
    private let bufferBytes: Int
    private let bytesMax: Int
    private let isTransactional: Bool
    private let state: Mutex<State> = Mutex(State())

    init(bufferBytes: Int, isTransactional: Bool) throws {
        (self.bufferBytes, bytesMax, self.isTransactional) = (
            bufferBytes, min(1 << 20, bufferBytes / 4), isTransactional
        )
        wakeup = try Wakeup()
    }

    nonisolated(nonsending) func add(
        _ record: ProducerRecord, in transaction: Int?, receipt: Promise<DeliveryReceipt>?
    ) async throws {
        let item = Item(
            record: record.outgoing, topic: record.topic, byteCount: record.byteCount, receipt: receipt)
        try require(name: record.topic, of: "a topic's name")
        try require(item.byteCount <= bufferBytes, "the record is larger than bufferBytes")
        try require(
            record.partition ?? 0 >= 0 && record.timestamp ?? 0 >= -1,
            "a partition or a timestamp must not be negative")
        try Task.checkCancellation()
        while let room = try offer(item, in: transaction) { try await room.value() }
    }

    /// - Returns: what to wait for if the queue is full.
    private func offer(_ item: Item, in transaction: Int?) throws -> Promise<Void>? {
        let (room, wakes): (Promise<Void>?, Bool) = try state.withLock { state in
            if state.isClosed { throw NeedletailError.closed }
            try require(
                !isTransactional || transaction != nil && transaction == state.openTransaction,
                "a producer with a transactionalID sends only through an open transaction")
            guard state.byteCount < bytesMax else {
                if state.waiters.count.nonzeroBitCount == 1 { state.waiters.removeAll(where: \.isComplete) }
                state.waiters.append(Promise())
                return (state.waiters.last, state.waiters.count == 1)
            }
            state.entries.append(.record(item))
            state.byteCount += item.byteCount
            return (nil, !exchange(&state.isPolled, with: true))
        }
        if wakes { wakeup.signal() }
        return room
    }

    func post(_ makeCommand: (Promise<Void>) -> Command) throws -> Promise<Void> {
        let promise = Promise<Void>()
        let command = makeCommand(promise)
        try state.withLock { state in
            if state.isClosed { throw NeedletailError.closed }
            switch command {
            case .begin(let number, _):
                try require(isTransactional, "transactions need a transactionalID")
                try require(state.openTransaction == nil, "the producer has another open transaction")
                state.openTransaction = number
            case .commit: state.openTransaction = nil
            case .abort(let number, _): if state.openTransaction == number { state.openTransaction = nil }
            case .flush: break
            }
            state.entries.append(.command(command))
        }
        wakeup.signal()
        return promise
    }

    func close(flushing promise: Promise<Void>) throws -> Promise<Void> {
        defer { wakeup.signal() }
        try state.withLock { state in
            if exchange(&state.isClosed, with: true) { throw NeedletailError.closed }
            state.entries.append(.command(.flush(promise)))
        }
        return promise
    }

    func close() { _ = try? close(flushing: Promise()) }

    func hurry() {
        state.withLock { $0.giveUpAt = min($0.giveUpAt, now().adding(milliseconds: Self.hurriedMs)) }
        wakeup.signal()
    }

    // MARK: - For the thread

    var isClosed: Bool { state.withLock { $0.isClosed } }
    var giveUpAt: Instant { state.withLock { $0.giveUpAt } }

    /// After entries, the thread must call again within `pollMs`.
    /// - Returns: nil once the queue is closed and empty.
    func take() -> [Entry]? {
        let (entries, waiters, isClosed) = state.withLock { state in
            let entries = exchange(&state.entries, with: [])
            state.entries.reserveCapacity(entries.count)
            (state.byteCount, state.isPolled) = (0, !entries.isEmpty)
            return (entries, exchange(&state.waiters, with: []), state.isClosed)
        }
        for waiter in waiters { waiter.succeed(()) }
        return isClosed && entries.isEmpty ? nil : entries
    }
}
