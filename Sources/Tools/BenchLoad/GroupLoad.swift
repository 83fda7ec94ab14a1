package import Client
package import ClientSessions
import Records
package import Vocabulary

/// A member of a consumer group that reads every record and commits its offsets.
package final class GroupLoad: Load {
    private static let closeMs: Int64 = 3000

    private let session: ConsumerSession
    private let meter: BenchMeter
    private let subscription: Int
    private let commitsEachRead: Bool
    private var hasUncommitted: Bool = false
    private var isCommitting: Bool = false

    package init(_ session: ConsumerSession, subscription: Int, commitsEachRead: Bool, meter: BenchMeter) {
        (self.session, self.subscription, self.commitsEachRead, self.meter) = (
            session, subscription, commitsEachRead, meter
        )
    }

    package var cluster: Cluster { session.cluster }
    package var isDone: Bool { session.isClosed }
    package var partitionCount: Int { session.partitions.places.count }
    package var isReady: Bool {
        cluster.viewAge > 0
            && session.partitions.places.allSatisfy { session.partitions.position(of: $0) != nil }
    }

    package func start(at time: Instant) { setPaused(false) }
    package func stop(at time: Instant) { session.close(by: time.adding(milliseconds: Self.closeMs)) }

    package func setPaused(_ isPaused: Bool) {
        session.partitions.setPaused(isPaused, session.topics.flatMap(cluster.view.partitions(of:)))
    }

    package func step(_ event: LinkEvent, at now: Instant) -> [LinkEffect] {
        session.step(event, at: now) + read(at: now)
    }

    package func receive(_ frame: RawSpan, on link: LinkID, at now: Instant) -> [LinkEffect] {
        let before = meter.consumed.records
        let effects = session.receive(frame, on: link, at: now) + read(at: now)
        if meter.consumed.records > before { meter.consumed.requests += 1 }
        return effects
    }

    private func read(at now: Instant) -> [LinkEffect] {
        if session.isClosing { return [] }
        var failures = session.takeFailures()
        do { while try readPartition(at: now) > 0 { hasUncommitted = true } } catch { failures.append(error) }
        session.partitions.confirm()
        for failure in failures { meter.consumed.failed(Self.message(of: failure), records: 0) }
        meter.rebalanceCount += session.reports.takeCounts()[.rebalances] ?? 0
        // Outages and truncations show in the latencies and the ledger.
        _ = session.reports.takeWarnings()
        let commits = commitsEachRead && hasUncommitted && !isCommitting
        if commits {
            (hasUncommitted, isCommitting) = (false, true)
            session.commit(nil, at: now) { [unowned self] result in
                isCommitting = false
                if case .success = result { meter.commitCount += 1 }
            }
        }
        return session.partitions.takeNeedForStep() || commits ? [.wake(at: now)] : []
    }

    private func readPartition(at now: Instant) throws(SessionError) -> Int {
        try session.read(atMost: .max, at: now) { record, payload, _, _ in
            if meter.didRead(
                record.view, in: payload, offset: record.offset.value, subscription: subscription, at: now)
            {
                meter.consumed.bytes += (record.view.key?.count ?? 0) + (record.view.value?.count ?? 0)
            }
            return true
        }
    }

    private static func message(of failure: SessionError) -> String {
        switch failure {
        case .cluster(let error), .topic(_, let error), .partition(_, let error), .group(_, let error):
            "\(error)"
        case .unreadable(_, _, let error): "unreadable batch: \(error)"
        default: "\(failure)"
        }
    }
}
