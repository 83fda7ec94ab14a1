import Admin
import Client
import Records
import Synchronization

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
            try await producer.queue.add(record, in: number, receipt: nil)
        }
    }

    private let queue: SendQueue
    private let end: Promise<Void>
    private let lastTransaction: Atomic<Int> = Atomic(0)

    /// Connects in the background.
    public init(_ configuration: ClientConfiguration, options: Options = Options()) throws {
        let access = try ClusterAccess(configuration)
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
        (settings.requestTimeoutMs, settings.awaitsFirstAcknowledgement, settings.seed) = (
            Int32(access.settings.requestTimeoutMs), true, .random(in: 0 ... .max)
        )
        let transactions = try options.transactionalID.map { id in
            try require(name: id, of: "transactionalID")
            return (id: id, timeoutMs: try options.transactionTimeout.milliseconds(of: "transactionTimeout"))
        }
        queue = try SendQueue(bufferBytes: options.bufferBytes, isTransactional: transactions != nil)
        end = startThread("nt-producer") { [queue, settings] in
            ProducerThread(access, settings, transactions: transactions, queue).run()
        }
    }

    deinit { queue.close() }

    /// Sends a record, and waits for its acknowledgement. For throughput from one task, use ``submit(_:)``.
    @discardableResult
    public func send(_ record: ProducerRecord) async throws -> DeliveryReceipt {
        try await send(record, in: nil)
    }

    /// Returns when the record is buffered, and waits only while the buffer is full. ``flush()`` reports a failure.
    public nonisolated(nonsending) func submit(_ record: ProducerRecord) async throws {
        try await queue.add(record, in: nil, receipt: nil)
    }

    /// Waits until all earlier records are acknowledged or have failed.
    /// - Throws: the first failure of a submitted record that no earlier call has thrown.
    public func flush() async throws { try await queue.post(SendQueue.Command.flush).value() }

    /// Flushes, and closes the connections. In a cancelled task, it flushes for at most five seconds.
    /// - Throws: like ``flush()``, also for the records that it gives up.
    public func close() async throws {
        let flushed = try? queue.close(flushing: Promise())
        await withTaskCancellationHandler {
            try? await end.valueIgnoringCancellation()
        } onCancel: {
            queue.hurry()
        }
        try await flushed?.valueIgnoringCancellation()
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
        let number = lastTransaction.add(1, ordering: .relaxed).newValue
        // A refused call must not rewind the consumer of a running transaction.
        let begun = try queue.post { .begin(number, $0) }
        do {
            try await begun.value()
            let value = try await body(Transaction(producer: self, number: number))
            try await flush()
            try await consumer?.resolveSeeks()
            try Task.checkCancellation()
            let consumed = try consumer?.positionsForTransaction()
            try await queue.post { .commit(consumed?.offsets, $0) }.valueIgnoringCancellation()
            if let consumed { consumer?.didCommit(consumed.positions) }
            return value
        } catch {
            consumer?.rewind()
            // If this fails, the next transaction or the broker's timeout aborts it.
            try? await queue.post { .abort(number, $0) }.value()
            throw error
        }
    }

    private func send(_ record: ProducerRecord, in transaction: Int?) async throws -> DeliveryReceipt {
        let receipt = Promise<DeliveryReceipt>()
        try await queue.add(record, in: transaction, receipt: receipt)
        return try await receipt.value()
    }
}
