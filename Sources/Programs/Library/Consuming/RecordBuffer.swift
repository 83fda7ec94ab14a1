import Client
import Platform
import Synchronization

/// What a consumer's task and its two threads share.
final class RecordBuffer: Sendable {
    enum Taken<Records> {
        case records(Records)
        case none(arrival: Promise<Void>)
        case closed
    }

    private struct State {
        var partitions: AssignedPartitions
        var waiter: Promise<Void>?
        var failure: NeedletailError?
        var isClosed: Bool = false
        var readCount: Int = 0
    }

    let fetcherWakeup: Wakeup
    private let state: Mutex<State>

    init(start: ReadStart, hasGroup: Bool) throws {
        fetcherWakeup = try Wakeup()
        state = Mutex(State(partitions: AssignedPartitions(start: start, hasGroup: hasGroup)))
    }

    var isClosed: Bool { state.withLock { $0.isClosed } }

    /// Changes whenever the application reads. Nil while it waits for records.
    var readSerial: Int? { state.withLock { $0.waiter?.isComplete == false ? nil : $0.readCount } }

    func close() {
        update { $0.isClosed = true }
        fetcherWakeup.signal()
    }

    /// A failure that still holds is reported again.
    func forgetFailure() { update { $0.failure = nil } }

    /// The next read throws it.
    func report(_ error: NeedletailError) { update { $0.failure = $0.failure ?? error } }

    func withPartitions<Value: Sendable>(_ body: (inout AssignedPartitions) throws -> Value) rethrows -> Value
    { try update { try body(&$0.partitions) } }

    func take<Records: Sendable>(atMost count: Int, _ copy: ([ConsumerRecord], Range<Int>) -> Records) throws
        -> Taken<Records>
    {
        // First, because a cancelled task may not have processed its last record.
        try Task.checkCancellation()
        return try update { state in
            if state.isClosed { return .closed }
            try require(state.waiter?.isComplete != false, "another task is reading from the consumer")
            state.readCount += 1
            if let failure = state.failure.take() { throw failure }
            if let records = try state.partitions.take(atMost: count, copy) { return .records(records) }
            let arrival = Promise<Void>()
            state.waiter = arrival
            return .none(arrival: arrival)
        }
    }

    /// Wakes the reading task or the fetcher if the change gives it work.
    @inline(__always)
    private func update<Value: Sendable>(_ body: (inout State) throws -> Value) rethrows -> Value {
        var (waiter, wakesFetcher): (Promise<Void>?, Bool) = (nil, false)
        defer {
            waiter?.succeed(())
            if wakesFetcher { fetcherWakeup.signal() }
        }
        return try state.withLock { state in
            defer {
                wakesFetcher = state.partitions.takeNeedForFetcher()
                if state.waiter != nil, state.isClosed || state.failure != nil || state.partitions.hasChunks {
                    waiter = state.waiter.take()
                }
            }
            return try body(&state)
        }
    }
}

extension RecordBuffer.Taken: Sendable where Records: Sendable {}
