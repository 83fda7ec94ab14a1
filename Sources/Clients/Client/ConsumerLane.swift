package import Vocabulary

/// Where reading a partition begins.
package enum ReadStart: Equatable, Sendable {
    case beginning, end
    /// The first record of that time or later; the end when there is none.
    case timestamp(Timestamp)
    case offset(Offset)
    /// So many offsets before the end, or the beginning when there are fewer.
    case beforeEnd(Int64)
}

/// Where reading a partition stops.
package enum ReadStop: Equatable, Sendable {
    case never
    /// The end as it is when reading begins.
    case atEnd
    case before(Offset)
    /// Whichever comes first.
    case atEndOr(before: Offset)
}

/// How far one partition has been read.
struct ConsumerLane: Sendable {
    /// A ListOffsets question that must be answered before reading.
    enum Lookup: Equatable, Sendable {
        case stop
        case start(timestamp: Int64)
        /// The end, to count back from, then the beginning, to stay behind.
        case end(back: Int64)
        case floor
    }

    let place: TopicPartition
    /// Nothing is read while the name belongs to another topic.
    var topicID: TopicID?
    var lookups: [Lookup] = []
    var position: Offset = -1
    var stopBefore: Offset?
    var highWatermark: Offset = -1
    /// The leader epoch of the last batch, and that of the leader which returned it.
    var lastRead: (batch: Int32, leader: LeaderEpoch?)?
    var fetchEpoch: LeaderEpoch = .unknown
    /// A leader has accepted a fetch, with or without records.
    var isAccepted: Bool = false
    /// The leader that has refused the position with its epoch, and is asked without it.
    var refusedBy: LeaderEpoch?

    /// A new leader must confirm that it has the last batch (KIP-320). -1 otherwise.
    var epochToValidate: Int32 { lastRead.flatMap { $0.leader == fetchEpoch ? nil : $0.batch } ?? -1 }

    var isBusy = false
    var isFinished = false
    var notBefore: Instant?
    /// Since when there have been errors only.
    var troubledSince: Instant?

    static let latest: Int64 = -1
    static let earliest: Int64 = -2

    init(place: TopicPartition, start: ReadStart, stop: ReadStop) {
        self.place = place
        switch stop {
        case .never: break
        case .atEnd: lookups.append(.stop)
        case .before(let offset): stopBefore = offset
        case .atEndOr(let offset): (lookups, stopBefore) = ([.stop], offset)
        }
        lookUp(start)
    }

    mutating func lookUp(_ start: ReadStart) {
        switch start {
        case .beginning: lookups.append(.start(timestamp: Self.earliest))
        case .end: lookups.append(.start(timestamp: Self.latest))
        // In the other order, a record that arrives between the two would be skipped.
        case .timestamp(let time): lookups += [.end(back: 0), .start(timestamp: time.milliseconds)]
        case .offset(let offset): position = offset
        case .beforeEnd(let count): lookups += [.end(back: count), .floor]
        }
    }

    /// The answer to the first lookup. An offset of -1: no record is that young, so reading begins at the end.
    /// - Parameter leaderEpoch: reveals a truncation before the first record is read, or -1.
    mutating func found(_ offset: Offset, leaderEpoch: Int32) {
        let epoch: (batch: Int32, leader: LeaderEpoch?)? = leaderEpoch < 0 ? nil : (leaderEpoch, LeaderEpoch(leaderEpoch))
        switch lookups.removeFirst() {
        case .stop:
            stopBefore = min(stopBefore ?? offset, offset)
            // Nothing is there to be read, but whoever named that offset is to hear that there is no such.
            if position > offset { return }
        case .start(let timestamp):
            if offset.value >= 0 { (position, lastRead) = (offset, timestamp == Self.earliest ? nil : epoch) }
        case .end(let back): (position, lastRead) = (offset + -back, epoch)
        case .floor: position = max(position, offset)
        }
        finishIfThere()
    }

    mutating func finishIfThere() {
        if let stopBefore, lookups.isEmpty, position >= stopBefore { isFinished = true }
    }
}
