package import Messages
import Records
package import Vocabulary

/// Reads partitions it is told to read, ahead of its owner by a bounded number of bytes: one Fetch in flight for each
/// broker, in sessions (KIP-227).
///
/// It knows no connection: what it wants sent are effects, answers come back as events. Chunks wait in order until
/// they are taken.
package struct Consumer: Sendable {
    package struct Settings: Sendable {
        package var fetchBytesMax: Int32 = 8 << 20
        package var partitionBytesMax: Int32 = 1 << 20
        package var minBytes: Int32 = 1
        package var maxWaitMs: Int32 = 500
        /// No Fetch is sent while that much waits to be taken.
        package var prefetchBytesMax = 16 << 20
        package var retryBackoffMs: Int64 = 100
        /// How long a partition may have nothing but passing errors, or no leader, before they are its failure; nil is for ever.
        package var patienceMs: Int64?
        package var usesSessions = true
        /// Reports in `truncations` where an unclean leader lacks records that were read, and continues there.
        package var detectsTruncation: Bool = false
        /// Nothing of transactions that are open or were aborted: `read_committed`.
        package var readsCommitted = false
        /// Where to go on when the offset wanted is not there; nil makes it a failure.
        package var outOfRange: ReadStart?

        package init() {}
    }
    package enum Event: Sendable {
        case woke
        case listed(token: Int, ListOffsetsResponse)
        case fetched(token: Int, FetchedHead, [Part])
        case requestFailed(token: Int, ClientError)
    }
    package enum Effect: Sendable {
        case listOffsets(ListOffsetsRequest, to: BrokerID, token: Int)
        /// `byName`: an id is not known, so version 12 at most.
        case fetch(FetchRequest, byName: Bool, to: BrokerID, token: Int)
        case refreshMetadata
        case failed(TopicPartition, ClientError)
        case wake(at: Instant)
    }
    /// A partition's part of a Fetch answer, its records copied out of the frame.
    package struct Part: Sendable {
        package let place: TopicPartition
        package let error: ErrorCode
        package let highWatermark: Offset
        package let aborted: [FetchedPartition.Aborted]
        package let records: [UInt8]
        var diverging: FetchedPartition.EpochEnd?

        package init(place: TopicPartition, error: ErrorCode, highWatermark: Offset, aborted: [FetchedPartition.Aborted] = [], records: [UInt8]) {
            self.place = place
            self.error = error
            self.highWatermark = highWatermark
            self.aborted = aborted
            self.records = records
        }
    }
    struct Request: Sendable {
        let broker: BrokerID
        let places: [TopicPartition]
        let isFetch: Bool
        var isLongPoll: Bool = false
        /// Given up since: what comes of them is of no use, even if they are read again by then.
        var dropped: Set<TopicPartition> = []
    }

    package let settings: Settings
    package internal(set) var chunks: [FetchedChunk] = []
    package internal(set) var bufferedBytes = 0
    var lanes: [TopicPartition: ConsumerLane] = [:]
    var truncations: [(place: TopicPartition, offset: Offset)] = []
    /// Positions that are in the log, but whose epochs are not. The records before them may not be those that were read.
    var unverified: [(place: TopicPartition, offset: Offset)] = []
    /// Outlives a lane, which a pause or a rebalance replaces.
    var readEpochs: [TopicPartition: ReadEpochs] = [:]
    var sessions: [BrokerID: FetchSession] = [:]
    var requests: [Int: Request] = [:]
    var lastToken = 0
    /// Until then, a Fetch waits at most `shortWaitMs`. See `ConsumerClient.expedite`.
    var shortWaitsUntil: Instant = Instant(nanoseconds: .min)

    static let shortWaitMs: Int32 = 20

    package init(_ settings: Settings) { self.settings = settings }

    /// - Parameter leaderEpoch: of the record before `start`, which the leader must still have (KIP-320).
    package mutating func assign(_ place: TopicPartition, from start: ReadStart, until stop: ReadStop, topicID: TopicID? = nil, leaderEpoch: Int32 = -1) {
        var lane = ConsumerLane(place: place, start: start, stop: stop)
        (lane.topicID, lane.lastRead) = (topicID, leaderEpoch < 0 ? nil : (leaderEpoch, nil))
        if leaderEpoch < 0 || readEpochs[place]?.topicID != topicID { readEpochs[place] = nil }
        lane.finishIfThere()
        lanes[place] = lane
    }

    /// It is not read any further, and what waits to be taken of it goes.
    @_optimize(none)
    package mutating func unassign(_ place: TopicPartition) {
        guard lanes.removeValue(forKey: place) != nil else { return }
        for token in requests.keys where requests[token]!.places.contains(place) { requests[token]!.dropped.insert(place) }
        chunks.removeAll { $0.place == place }
        bufferedBytes = chunks.reduce(0) { $0 + $1.bytes.count }
    }

    /// Every partition was read as far as asked, and nothing waits to be taken.
    package var isFinished: Bool { chunks.isEmpty && lanes.values.allSatisfy(\.isFinished) }

    /// The next offset to be fetched, once it is known.
    package func position(of place: TopicPartition) -> Offset? {
        guard let lane = lanes[place], lane.lookups.isEmpty else { return nil }
        return lane.position
    }

    /// A leader of this epoch had the log up to the position. -1 if unknown.
    package func leaderEpoch(of place: TopicPartition) -> Int32 { lanes[place]?.lastRead?.batch ?? -1 }

    /// Whether a fetch has shown that the partition's start is in the log.
    package func isAccepted(_ place: TopicPartition) -> Bool { lanes[place]?.isAccepted == true }

    /// Partitions that could not be read for so long, and will be tried on.
    package func troubled(forMs ms: Int64, at now: Instant) -> [TopicPartition] {
        lanes.values.filter { lane in !lane.isFinished && lane.troubledSince.map { now - $0 >= ms * 1_000_000 } ?? false }.map(\.place).sorted()
    }

    package mutating func takeChunks() -> [FetchedChunk] {
        defer {
            chunks = []
            bufferedBytes = 0
        }
        return chunks
    }

    package mutating func step(_ event: Event, view: ClusterView, at now: Instant) -> [Effect] {
        var effects: [Effect] = []
        switch event {
        case .woke: break
        case .listed(let token, let response): listed(token, response, &effects, at: now)
        case .fetched(let token, let head, let parts): fetched(token, head, parts, &effects, at: now)
        case .requestFailed(let token, let error): failed(token, error, &effects, at: now)
        }
        ask(&effects, view: view, at: now)
        let due = lanes.values.filter { !$0.isFinished && !$0.isBusy }.compactMap(\.notBefore).filter {
            $0 > now
        }.min()
        if let due { effects.append(.wake(at: due)) }
        return effects
    }
}
