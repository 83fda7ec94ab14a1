import Client
import ClientSessions
import ClientSockets
import Records
import Vocabulary

/// Sends records. Each is stored once and in order, also across retries, and is acknowledged by all in-sync replicas.
/// Tasks may share a producer.
public final class Producer: Sendable {
    /// How batches are compressed.
    public struct Compression: Hashable, Sendable {
        fileprivate let codec: Codec

        /// No compression.
        public static let uncompressed: Compression = Compression(codec: .none)
        /// gzip.
        public static let gzip: Compression = Compression(codec: .gzip)
        /// Snappy.
        public static let snappy: Compression = Compression(codec: .snappy)
        /// LZ4.
        public static let lz4: Compression = Compression(codec: .lz4)
        /// Zstandard.
        public static let zstd: Compression = Compression(codec: .zstd)
    }

    /// Batching, limits and transactions.
    public struct Options: Sendable {
        /// The codec of the batches.
        public var compression: Compression = .uncompressed
        /// How long a record waits for others to join its batch.
        public var linger: Duration = .milliseconds(5)
        /// The size of a full batch, before compression.
        public var batchBytes: Int = 512 << 10
        /// Sending waits while about this much is unacknowledged. A larger record is refused.
        public var bufferBytes: Int = 32 << 20
        /// How long a batch is retried.
        public var deliveryTimeout: Duration = .seconds(120)
        /// Enables transactions, and fences earlier producers with the same id.
        public var transactionalID: String?
        /// The broker aborts a transaction that is open for longer, and may fence its producer.
        public var transactionTimeout: Duration = .seconds(60)

        /// Creates the defaults.
        public init() {}
    }

    /// Sends the records of one transaction.
    public struct Transaction: Sendable {
        fileprivate let producer: Producer
        fileprivate let number: Int

        /// Like ``Producer/send(_:)``.
        @discardableResult
        public func send(_ record: ProducerRecord) async throws -> DeliveryReceipt {
            try await producer.send(record, in: number)
        }

        /// Like ``Producer/submit(_:)``. If the record fails, the transaction does.
        public nonisolated(nonsending) func submit(_ record: ProducerRecord) async throws {
            try await producer.add(record, in: number, isSubmitted: true, receipt: nil)
        }
    }

    /// The result of one submitted record.
    public struct PendingReceipt: Sendable {
        /// Lives as long as the application has a copy of the receipt.
        fileprivate final class Holder: Sendable {
            let use: ReceiptUse = ReceiptUse()

            deinit { use.release() }
        }

        fileprivate let promise: Promise<StoredRecord> = Promise()
        fileprivate let holder: Holder = Holder()
        fileprivate var use: ReceiptUse { holder.use }

        /// Waits for the acknowledgement, or throws the record's failure.
        public var value: DeliveryReceipt {
            get async throws {
                defer { extendLifetime(holder) }
                use.beginWait()
                do { return DeliveryReceipt(try await promise.copy().value()) } catch let error
                    as CancellationError
                {
                    use.cancelWait()
                    throw error
                }
            }
        }
    }

    /// Guarded by the thread's lock.
    private final class Callers: @unchecked Sendable {
        /// 0 while a transaction ends, and takes no more records.
        var openTransaction: Int?
        var transactionCount: Int = 0
        /// Of the open transaction.
        var consumer: ObjectIdentifier?
        private var last: (taskID: UInt64, submitter: Submitter)?

        var current: Submitter {
            let taskID: UInt64 = currentTaskID()
            if let last, last.taskID == taskID { return last.submitter }
            let submitter = Submitter(taskID)
            last = (taskID, submitter)
            return submitter
        }
    }

    private static let hurriedMs: Int64 = 5000

    private let thread: SessionThread<ProducerSession>
    private let callers: Callers = Callers()
    private let bufferBytes: Int
    private let isTransactional: Bool

    /// Connects in the background.
    public init(_ configuration: ClientConfiguration, options: Options = Options()) throws {
        try require(
            options.batchBytes > 0 && (1024...1 << 30).contains(options.bufferBytes),
            "batchBytes must be positive, and bufferBytes from 1 KiB to 1 GiB")
        var settings = Client.Producer.Settings()
        (settings.codec, settings.batchBytes, settings.bufferBytesMax) = (
            options.compression.codec, min(options.batchBytes, options.bufferBytes), options.bufferBytes
        )
        settings.lingerMs = Int64(try options.linger.milliseconds(of: "linger", atLeast: 0))
        settings.deliveryTimeoutMs =
            settings.lingerMs + Int64(try options.deliveryTimeout.milliseconds(of: "deliveryTimeout"))
        let access = try ClusterAccess(configuration, loginGraceMs: settings.deliveryTimeoutMs)
        (settings.requestTimeoutMs, settings.seed) = (
            Int32(access.settings.requestTimeoutMs), .random(in: 0 ... .max)
        )
        let transactions = try options.transactionalID.map { id in
            try require(name: id, of: "transactionalID")
            return (id: id, timeoutMs: try options.transactionTimeout.milliseconds(of: "transactionTimeout"))
        }
        (bufferBytes, isTransactional) = (options.bufferBytes, transactions != nil)
        thread = try SessionThread(
            "nt-producer", ProducerSession(cluster: access.settings, settings, transactions: transactions),
            tls: access.tls,
            reporter: SessionReporter(configuration), close: { $0.close(by: .distantFuture) })
    }

    deinit { thread.abandon() }

    /// Sends a record, and waits for its acknowledgement. For throughput from one task, use ``submit(_:)``.
    @discardableResult
    public func send(_ record: ProducerRecord) async throws -> DeliveryReceipt {
        try await send(record, in: nil)
    }

    /// Returns when the record is buffered, and waits only while the buffer is full. ``flush()`` reports a failure.
    public nonisolated(nonsending) func submit(_ record: ProducerRecord) async throws {
        try await add(record, in: nil, isSubmitted: true, receipt: nil)
    }

    /// Like ``submit(_:)``, and tells what has become of this record.
    public nonisolated(nonsending) func submitWithReceipt(_ record: ProducerRecord) async throws
        -> PendingReceipt
    {
        let receipt = PendingReceipt()
        try await add(record, in: nil, isSubmitted: true, receipt: receipt.promise, use: receipt.use)
        return receipt
    }

    /// Waits until all earlier records are acknowledged or have failed.
    ///
    /// Tasks that share a producer should use ``send(_:)`` or receipts, which fail only for their own record. If a
    /// record fails while its task is not in a flush, and no receipt for it is held, one flush of another task throws
    /// the failure. So does every flush that waits for that record and has no unacknowledged records of its own.
    /// - Throws: if a record that this task has submitted since its last flush has failed.
    public func flush() async throws { try await wait(for: startFlush()) }

    /// Like ``flush()``, with a time limit. Prefer it to a flush in a timeout's child task, which does not own this
    /// task's records, and so can succeed after they have failed.
    /// - Throws: also `unavailable` after the timeout. The records are still retried, and a later flush reports them.
    public func flush(timeout: Duration) async throws {
        let limit: Int32 = try timeout.milliseconds(of: "timeout")
        let (flushed, deadline) = (startFlush(), ContinuousClock.now + .milliseconds(limit))
        try await wait(for: flushed, by: deadline)
    }

    private func startFlush() -> Promise<Void> {
        thread.start { session, finish in
            if session.isClosing { return finish(.failure(.closed)) }
            session.flush(for: callers.current) { finish(.success(())) }
        }
    }

    private func wait(for flushed: Promise<Void>, by deadline: ContinuousClock.Instant? = nil) async throws {
        do {
            if let deadline {
                let late = NeedletailError(
                    .unavailable, "some records were not acknowledged within the timeout")
                try await flushed.value(by: deadline, orThrow: late)
            } else {
                try await flushed.value()
            }
        } catch {
            thread.read { $0.cancelFlush(of: callers.current) }
            throw error
        }
        try throwFailure(isClose: false)
    }

    /// Flushes, and closes the connections. In a cancelled task, it flushes for at most five seconds.
    /// - Throws: like ``flush()``, also for the records that it gives up.
    public func close() async throws {
        // A flush of another task then leaves this task's failures to it.
        thread.read { $0.flush(for: callers.current) {} }
        await withTaskCancellationHandler {
            await thread.closeAndWait()
        } onCancel: {
            thread.update { session, _ in session.close(by: now().adding(milliseconds: Self.hurriedMs)) }
        }
        try throwFailure(isClose: true)
    }

    /// Commits the records that `body` sends, or aborts them if it throws. One transaction runs at a time.
    ///
    /// After an error of kind `conflict` or `unavailable`, the producer can run the next transaction. With
    /// `unavailable`, the failed one may have committed.
    ///
    /// - Parameters:
    ///   - consumer: for exactly-once processing. The transaction also commits all records that this consumer has
    ///     returned. After a failure, the consumer returns the uncommitted ones again.
    ///   - body: sends through its argument.
    public nonisolated(nonsending) func withTransaction<Value>(
        consuming consumer: Consumer? = nil,
        _ body: nonisolated(nonsending) (Transaction) async throws -> Value
    ) async throws -> Value {
        try require(
            consumer?.acceptsTransactions != false,
            "the consumer needs a group, and commitsAutomatically = false")
        try consumer?.requireNoConcurrentRun("a transaction")
        let number = try openTransaction(consuming: consumer)
        defer { thread.read { _ in callers.openTransaction = nil } }
        var offsets: ConsumedOffsets?
        do {
            try await thread.start { $0.begin(then: $1) }.value()
            let value = try await body(Transaction(producer: self, number: number))
            thread.read { _ in callers.openTransaction = 0 }
            try await flush()
            offsets = try await consumer?.offsetsForTransaction()
            try Task.checkCancellation()
            try await thread.start { $0.commit(with: offsets, then: $1) }.valueIgnoringCancellation()
            consumer?.didEndTransaction(offsets, isCommitted: true)
            return value
        } catch {
            thread.read { _ in callers.openTransaction = 0 }
            consumer?.didEndTransaction(offsets, isCommitted: false)
            // If this fails, the next transaction or the broker's timeout aborts it.
            try? await thread.start { $0.abort(then: $1) }.value()
            throw error
        }
    }

    /// A refusal rewinds the consumer like any failure, unless the running transaction commits its records.
    private func openTransaction(consuming consumer: Consumer?) throws -> Int {
        let id = consumer.map(ObjectIdentifier.init)
        var isInUse = false
        do {
            try require(isTransactional, "transactions need a transactionalID")
            return try thread.withLock { _, _ in
                isInUse = callers.consumer == id
                try require(callers.openTransaction == nil, "the producer has another open transaction")
                callers.transactionCount += 1
                (callers.openTransaction, callers.consumer) = (callers.transactionCount, id)
                return callers.transactionCount
            }
        } catch {
            if !isInUse { consumer?.didEndTransaction(nil, isCommitted: false) }
            throw error
        }
    }

    private func throwFailure(isClose: Bool) throws {
        try thread.withLock { session, _ in
            if let error = session.takeFailure(for: callers.current, isClose: isClose) { throw error }
        }
    }

    private func send(_ record: ProducerRecord, in transaction: Int?) async throws -> DeliveryReceipt {
        let receipt = Promise<StoredRecord>()
        try await add(record, in: transaction, isSubmitted: false, receipt: receipt)
        return DeliveryReceipt(try await receipt.value())
    }

    private nonisolated(nonsending) func add(
        _ record: ProducerRecord, in transaction: Int?, isSubmitted: Bool, receipt: Promise<StoredRecord>?,
        use: ReceiptUse? = nil
    ) async throws {
        try require(name: record.topic, of: "a topic's name")
        try require(record.byteCount <= bufferBytes, "the record is larger than bufferBytes")
        try require(
            record.partition ?? 0 >= 0 && record.timestamp ?? 0 >= -1,
            "a partition or a timestamp must not be negative")
        try Task.checkCancellation()
        let outgoing = record.outgoing
        while true {
            let time = now()
            let (room, needsStep): (Promise<Void>?, Bool) = try thread.withLock { session, deferred in
                if session.isClosing { throw NeedletailError.closed }
                try require(
                    !isTransactional || transaction != nil && transaction == callers.openTransaction,
                    "a producer with a transactionalID sends only through an open transaction")
                let finish = receipt.map { deferred.completion(of: $0) }
                if session.append(
                    outgoing, to: record.topic, from: isSubmitted ? callers.current : nil, receipt: use,
                    at: time,
                    then: finish)
                {
                    return (nil, session.needsStep)
                }
                let room = Promise<Void>()
                session.waitForRoom(deferred.signal(room))
                return (room, true)
            }
            if needsStep { thread.wake() }
            guard let room else { return }
            try await room.value()
        }
    }
}
