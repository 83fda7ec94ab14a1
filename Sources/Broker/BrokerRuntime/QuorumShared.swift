import Synchronization
package import Vocabulary

/// What the other loops may look at.
package final class QuorumShared: Sendable {
    package let lostPeers = LostPeers()

    private let isGone = Atomic(false)

    /// The broker's session is closed, and it leads nobody: it may go.
    package var hasLeft: Bool { isGone.load(ordering: .acquiring) }

    private let stopWasRequested: Atomic<Bool> = Atomic(false)
    /// The broker is shutting down, although it may still serve requests.
    package var isStopping: Bool { stopWasRequested.load(ordering: .relaxed) }

    /// The longest time for which a leader that is stopping keeps its role, so that its successor can catch up.
    package static let handoverMaxMs: Int64 = 10_000

    private let handoverNanoseconds: Atomic<Int64> = Atomic(.min / 2)
    /// When this broker last handed over a partition.
    package var lastHandoverAt: Instant {
        get { Instant(nanoseconds: handoverNanoseconds.load(ordering: .relaxed)) }
        set { handoverNanoseconds.store(newValue.nanoseconds, ordering: .relaxed) }
    }

    private let leadsNothing = Atomic(false)

    /// Others lead what this broker led, as far as there are any.
    package var hasHandedOver: Bool { leadsNothing.load(ordering: .acquiring) }

    private let quorumIsReachable = Atomic(false)
    /// A leader is known, and has responded recently.
    package var hasQuorum: Bool { quorumIsReachable.load(ordering: .relaxed) }

    private let logIsUnverified = Atomic(true)
    /// The metadata log has not caught up with a leader since the start.
    package var isCatchingUp: Bool { logIsUnverified.load(ordering: .relaxed) }

    private let logWasEmpty = Atomic(false)
    /// The metadata log was empty at the start: this storage has never been part of the cluster.
    package var startedEmpty: Bool {
        get { logWasEmpty.load(ordering: .acquiring) }
        set { logWasEmpty.store(newValue, ordering: .releasing) }
    }

    private let voterList = Mutex<[QuorumSettings.Place]>([])
    /// The voters and their controller listeners, according to this node's metadata log.
    package var voters: [QuorumSettings.Place] {
        get { voterList.withLock { $0 } }
        set { voterList.withLock { $0 = newValue } }
    }

    package func publish(hasQuorum: Bool, isCatchingUp: Bool) {
        quorumIsReachable.store(hasQuorum, ordering: .relaxed)
        logIsUnverified.store(isCatchingUp, ordering: .relaxed)
    }

    private let settingsAreCompared: Atomic<Bool> = Atomic(false)
    /// The node has started with the values that the cluster had stored at that time.
    package var hasComparedSettings: Bool {
        get { settingsAreCompared.load(ordering: .acquiring) }
        set { settingsAreCompared.store(newValue, ordering: .releasing) }
    }

    private let wasRefused: Atomic<Bool> = Atomic(false)
    /// The cluster has removed or replaced this node, so another start would fail too.
    package var isLockedOut: Bool { wasRefused.load(ordering: .acquiring) }

    package func lockOut() { wasRefused.store(true, ordering: .releasing) }

    package func beginStopping() { stopWasRequested.store(true, ordering: .relaxed) }

    package func handedOver() { leadsNothing.store(true, ordering: .releasing) }

    package func left() { isGone.store(true, ordering: .releasing) }
}
