import BrokerRuntime
import CommitLog
import Messages
import Partitions
import Requests
import Vocabulary

/// A Fetch request from parsing until its response.
final class FetchWait: DelayedRequest {
    let context: RequestContext
    let connection: BrokerConnection
    let sequence: UInt64
    let minBytes: Int
    let maxBytes: Int
    let isolation: Partition.Isolation
    let set: FetchSet
    let rackID: String
    /// The follower's broker epoch, or -1.
    let replicaEpoch: Int64
    /// 0 if there is no session, and `set` belongs to this request.
    let sessionID: Int32
    /// The response omits partitions without changes.
    let isIncremental: Bool
    let maxWaitMs: Int32
    let deadline: Instant
    var timer: LoopTimers.Timer?
    /// Set while the request waits for a throttle, the bucket or its next high watermark update.
    var recheck: LoopTimers.Timer?
    var isComplete: Bool = false
    /// A partition has changed, and the request is about to be read again.
    var isWoken: Bool = false
    /// The request must not wait for more records.
    var isHurried: Bool = false
    /// A `FetchWork` is running for it.
    var isLookingUp: Bool = false
    /// The results of that, by slot, for the next read.
    var lookedUp: [Int: (wanted: FetchLookUp, outcome: Result<LogSlice?, LogError>)] = [:]
    /// Each slot's records whose checksums hold. They are read again after a look-up, and while waiting for `minBytes`.
    var verified: [Int: LogSlice] = [:]
    /// How many more bytes the current pass may verify. The rest is left to a `FetchWork`.
    var inlineBytesLeft: Int = 0
    var forwarded: ForwardedFetch = ForwardedFetch()
    var remote: RemoteFetch = RemoteFetch()
    private unowned let handler: FetchHandler

    init(
        _ request: InPlaceRequest, _ fetch: FetchRequestFrame, _ set: FetchSet, sessionID: Int32,
        maxBytes: Int, handler: FetchHandler
    ) {
        (context, connection, sequence) = (request.context, request.connection, request.sequence)
        // A frame's length is an Int32, and must leave room for the headers.
        self.maxBytes = min(Int(max(0, fetch.maxBytes)), maxBytes, 1 << 30)
        minBytes = min(Int(max(0, fetch.minBytes)), self.maxBytes)
        deadline = request.context.deadline(afterMs: fetch.maxWaitMs)
        isolation = set.follower != nil ? .logEnd : fetch.readCommitted ? .readCommitted : .readUncommitted
        (self.set, maxWaitMs) = (set, fetch.maxWaitMs)
        (rackID, replicaEpoch) = (fetch.rackID, fetch.replicaEpoch)
        self.sessionID = sessionID
        isIncremental = sessionID != 0 && fetch.sessionEpoch > 0
        self.handler = handler
    }

    var version: Int16 { context.version }
    var isFromPeer: Bool { context.origin.kind == .peer }

    /// The next request would otherwise wait as well. A client's next Fetch does not end the wait, or two
    /// pipelined ones would keep ending each other.
    func nextRequestArrived(apiKey: Int16, frame: UnsafeRawBufferPointer) {
        guard isFromPeer || apiKey != ApiKey.fetch.rawValue || FetchRequestFrame.closesSession(frame.bytes)
        else { return }
        isHurried = true
        handler.resume(self)
    }

    /// The connection has missed the page cache lately. Attempts on the loop would start readahead that nothing paces.
    func isCold(at now: Instant) -> Bool { now < connection.client.readsColdUntil }

    func noteCacheMiss(at now: Instant) { connection.client.readsColdUntil = now.adding(milliseconds: 1000) }

    /// Call when a pass ends without a response.
    func keepVerified(_ found: FetchFound) {
        for part in found.parts where part.read.slice?.verifiedEnd != nil {
            verified[part.slot] = part.read.slice
        }
    }

    func resume() { handler.resume(self) }

    func connectionClosed() { handler.end(self) }
}

/// What one pass over a fetch's changed partitions has found.
struct FetchFound {
    struct Part {
        let slot: Int
        var read: Partition.Read
        /// From another broker or the bucket. Local records are a file region in `read`.
        var records: [ArraySlice<UInt8>] = []

        var byteCount: Int { records.reduce(0) { $0 + $1.count } }
    }

    /// The partitions with records, errors or other changes.
    var parts: [Part] = []
    /// The partitions to watch, each with the offset that it had reached.
    var seen: [(slot: Int, highWatermark: Offset)] = []
    var remote: [(leader: BrokerID, slot: Int, topic: Topic)] = []
    /// Reads that would block the loop. The response waits for them.
    var lookUps: [FetchLookUp] = []
    var byteCount: Int = 0
    /// The bytes of the partitions whose turn is before that of the first look-up.
    var bytesBeforeLookUps: Int = 0
    /// A consumer's partitions with records, in the order of the queue.
    var served: [Int] = []
    /// There are enough bytes, or something that the client must learn at once.
    var isDue: Bool = false
    /// When to read again even if no partition changes.
    var recheckAt: Instant?
    /// Records are on their way from the bucket, so an empty response is not due.
    var awaitsRemote: Bool = false
}
