import BrokerRuntime
import Metadata
import Partitions
import Requests
import Vocabulary

/// Stops fetching a partition during an error, a write, a throttle or a truncation, and resumes it afterwards.
final class FollowerPauses {
    static let retryMs: Int64 = 50
    /// Longer, because everything that the leader sends to a full disk is discarded.
    static let fullDiskRetryMs: Int64 = 2000
    /// Whatever has made a partition leave its stream may last.
    private static let streamRetryMs: Int64 = 1000
    /// A throttled replica may join the ISR at any time, and must then fetch at once.
    private static let throttleCheckMs: Int64 = 100

    private let loop: LoopEnvironment
    private let assignments: FollowerAssignments
    private let appender: FollowerAppender
    private let adjuster: LogAdjuster
    private let streams: FollowerStreams
    private let stalls: StallLog

    init(
        loop: LoopEnvironment, assignments: FollowerAssignments, appender: FollowerAppender,
        adjuster: LogAdjuster, streams: FollowerStreams, stalls: StallLog
    ) {
        self.loop = loop
        self.assignments = assignments
        self.appender = appender
        self.adjuster = adjuster
        self.streams = streams
        self.stalls = stalls
    }

    /// The leader may not know yet that it leads, or the local disk may be full.
    func pause(
        _ replica: LeaderSession.Copy, _ session: LeaderSession, _ reason: String, forMs: Int64 = retryMs
    ) {
        let partition = replica.partition
        session.hold(partition.key)
        stalls.note(partition, session, reason)
        loop.turn.log(
            .debug, "Paused replication of a partition.", partition.id.logFields + [("reason", reason)])
        let pauseMs = appender.lacksRoom(for: partition) ? Self.fullDiskRetryMs : forMs
        resume(partition, replica.leaderEpoch, at: loop.now.adding(milliseconds: pauseMs))
    }

    func holdUntilWritten(_ replica: LeaderSession.Copy, _ session: LeaderSession) {
        session.hold(replica.partition.key)
        appender.whenDrained(replica.partition) { [unowned self] hasFailed in
            let (partition, epoch) = (replica.partition, replica.leaderEpoch)
            if hasFailed {
                resume(partition, epoch, at: loop.now.adding(milliseconds: Self.retryMs))
            } else {
                resume(partition, epoch)
            }
        }
    }

    func adjust(
        _ adjustment: Partition.Adjustment, _ replica: LeaderSession.Copy, _ session: LeaderSession
    ) {
        let (partition, epoch) = (replica.partition, replica.leaderEpoch)
        if appender.queuedEnd(of: partition) != nil {
            // Any other adjustment depends on the log end. The leader's next response repeats the need for it.
            guard case .moveStart = adjustment else { return holdUntilWritten(replica, session) }
            appender.whenDrained(partition, nil)
        }
        session.hold(partition.key)
        stalls.note(partition, session, adjustment.stallReason)
        adjuster.apply(adjustment, to: partition, leaderEpoch: epoch) { [unowned self] outcome in
            switch outcome {
            case .changed: resume(partition, epoch)
            // The leader would send the same response again at once.
            case .unchanged: resume(partition, epoch, at: loop.now.adding(milliseconds: Self.retryMs))
            // The replica stays paused until the controller begins another leader epoch.
            case .refused: break
            }
        }
    }

    func leftStream(_ partition: Partition) {
        streams.remove(partition)
        guard let session = assignments[partition.key], let copy = session.copies[partition.key] else {
            invariantFailed("\(partition.id) was streamed without a session")
        }
        session.keepFromStream(partition.key, until: loop.now.adding(milliseconds: Self.streamRetryMs))
        if appender.queuedEnd(of: partition) == nil {
            resume(partition, copy.leaderEpoch)
        } else {
            holdUntilWritten(copy, session)
        }
    }

    func resume(_ partition: Partition, _ epoch: LeaderEpoch, at time: Instant) {
        loop.timers.schedule(at: time) { [unowned self] in resume(partition, epoch) }
    }

    func resume(_ partition: Partition, _ epoch: LeaderEpoch) {
        guard let session = assignments[partition.key], let copy = session.copies[partition.key],
            copy.leaderEpoch == epoch, streams[copy.partition] == nil
        else { return }
        if assignments.isThrottled(partition),
            let free = loop.broker.throttles.follower.nextFree(after: loop.now)
        {
            return resume(
                partition, epoch, at: min(free, loop.now.adding(milliseconds: Self.throttleCheckMs)))
        }
        session.wantsMore(partition.key)
        assignments.enqueue(session)
        assignments.promoteIfCaughtUp(partition.key, session)
    }
}
