import BrokerRuntime
import CommitLog
import Partitions
import Records
import Replication
import Requests
import Vocabulary

/// A Produce request from parsing until its response.
final class PendingProduce: CommitWaiter {
    struct TopicResult {
        let name: String
        let id: TopicID
        /// The index in `results` after its last partition.
        var end: Int
    }

    struct PartitionResult {
        let index: Int32
        /// The index in `topics`.
        let topic: Int
        var sequence: BatchSequence?
        var error: ErrorCode = .none
        var isWriteCached: Bool = false
        var message: String?
        var badRecords: [(index: Int32, message: String)] = []
        var baseOffset: Offset = -1
        var appendTime: Timestamp = .none
        var startOffset: Offset = -1
    }

    let context: RequestContext
    let connection: BrokerConnection
    let sequence: UInt64
    let acks: Int16
    let timeoutMs: Int32
    var transactionalID: String?
    var topics: [TopicResult] = []
    var results: [PartitionResult] = []
    /// Appended, but not yet added to the client's traffic. They belong to one topic, of which that is a partition.
    var uncountedBytes: Int = 0
    var uncountedIn: Partition?
    var throttleMs: Int32 = 0
    /// Tagged by the index in `results`.
    var commitWait: CommitWait = CommitWait()
    /// The batches for other leaders, until they are sent.
    var remoteBatches: [RemoteBatch] = []
    /// It has a batch with a sequence number, which only the log can check.
    var isIdempotent: Bool = false
    /// Forwarded parts, and `WaitingBatch`es.
    private var remoteWaitCount: Int = 0
    private unowned let responder: ProduceResponder

    init(_ request: InPlaceRequest, acks: Int16, timeoutMs: Int32, responder: ProduceResponder) {
        (context, connection, sequence) = (request.context, request.connection, request.sequence)
        self.acks = acks
        self.timeoutMs = timeoutMs
        self.responder = responder
    }

    var version: Int16 { context.version }
    var isWaiting: Bool { commitWait.isWaiting || remoteWaitCount > 0 }
    /// A batch was rejected, or may be when it is appended.
    var mayFail: Bool { isIdempotent || results.contains { $0.error != .none } }

    func setError(_ result: Int, _ code: ErrorCode, _ message: String? = nil) {
        (results[result].error, results[result].message, results[result].baseOffset) = (code, message, -1)
    }

    /// - Parameter byteCount: the copied records, which count toward the connection's memory limits.
    /// - Parameter isLocal: they wait at this broker.
    func beginRemoteWait(byteCount: Int, isLocal: Bool = false) {
        remoteWaitCount += 1
        if isLocal { connection.bytesAtDisks += byteCount } else { connection.bytesAtPeers += byteCount }
    }

    func endRemoteWait(byteCount: Int, isLocal: Bool = false, _ turn: LoopTurn) {
        remoteWaitCount -= 1
        if isLocal { connection.bytesAtDisks -= byteCount } else { connection.bytesAtPeers -= byteCount }
        // It may be readable again.
        turn.markDirty(connection)
    }

    func commitFailed(tag: Int, _ code: ErrorCode, _ message: String) {
        responder.reject(self, tag, code, message)
    }
    func commitWaitEnded() { responder.respondIfComplete(self) }
}

/// A copy of a batch that waits for its disk, or for its transaction's coordinator.
struct WaitingBatch {
    let owned: OwnedBatch
    let pending: PendingProduce
    /// The index in `PendingProduce.results`.
    let result: Int

    /// The request has no response until `PendingProduce.endRemoteWait`.
    init(_ item: AppendItem, _ pending: PendingProduce, _ result: Int) {
        (owned, self.pending, self.result) = (OwnedBatch(copying: item), pending, result)
        pending.beginRemoteWait(byteCount: item.bytes.count, isLocal: true)
    }

    var item: AppendItem { owned.item }
}

/// A batch for a partition that another broker leads.
struct RemoteBatch {
    let leader: BrokerID
    let topic: Topic
    /// The index in `PendingProduce.results`.
    let result: Int
    /// In the request's body. Nil if the client sent none, which the leader rejects.
    let records: Range<Int>?
}
