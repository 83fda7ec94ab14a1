package import Client
import ClientRuntime
import Records
package import Vocabulary
import Wire

/// What the workers of one queue benchmark share.
package final class QueueProgress {
    package static let stallMs: Int64 = 45_000

    /// Unix time in milliseconds of the last scheduled task. Nil if tasks are not scheduled.
    let lastDueMs: Int64?
    private(set) var remainingCount: Int
    /// Delivered, and not confirmed yet.
    var heldCount: Int = 0
    private var stalledAt: Instant = .distantFuture

    package init(taskCount: Int, lastDueMs: Int64?) {
        (self.lastDueMs, remainingCount) = (lastDueMs, taskCount)
    }

    func start(at now: Instant) {
        stalledAt = now.adding(
            milliseconds: Self.stallMs + max(0, (lastDueMs ?? 0) - wallClock().milliseconds))
    }

    func accepted(_ count: Int, at now: Instant) {
        remainingCount -= count
        stalledAt = max(stalledAt, now.adding(milliseconds: Self.stallMs))
    }

    func isStalled(at now: Instant) -> Bool { remainingCount > 0 && now > stalledAt }

    /// - Returns: the number of tasks that were left.
    func abandon() -> Int {
        defer { remainingCount = 0 }
        return max(0, remainingCount)
    }
}

/// A benchmark worker: a share consumer that accepts each task with its next fetch.
///
/// A task counts once its accept is confirmed. A scheduled task's value starts with its due time.
package final class QueueLoad: Load {
    private var client: ShareClient
    private let meter: BenchMeter
    private let progress: QueueProgress
    private let recordsMax: Int
    private let recordBytes: Int
    private var isRunning: Bool = false
    private var requestsBefore: Int = 0
    /// When each unconfirmed range arrived.
    private var unconfirmed: [(acknowledgement: ShareAcknowledgement, at: Instant)] = []

    package init(
        _ client: ShareClient, recordsMax: Int, recordBytes: Int, progress: QueueProgress, meter: BenchMeter
    ) {
        (self.client, self.recordsMax, self.recordBytes, self.progress) = (
            client, recordsMax, recordBytes, progress
        )
        self.meter = meter
    }

    package var cluster: Cluster { client.cluster }
    package var isReady: Bool { client.isAssigned || progress.remainingCount <= 0 }
    package var isDone: Bool { isRunning ? progress.remainingCount <= 0 : client.isClosed }

    package func start(at now: Instant) {
        isRunning = true
        progress.start(at: now)
    }

    /// Leaves the group, so that it can be deleted.
    package func stop(at now: Instant) {
        isRunning = false
        client.close()
    }

    package func step(_ event: LinkEvent, at now: Instant) -> [LinkEffect] {
        collect(at: now)
        // The last accepts must not travel with a fetch, which would wait for records.
        if isRunning { client.demand = progress.remainingCount > progress.heldCount ? recordsMax : 0 }
        let effects = client.step(event, at: now)
        meter.consumed.requests += client.requestCount - exchange(&requestsBefore, with: client.requestCount)
        if progress.remainingCount > 0, let failure = client.failure {
            meter.consumed.failed("\(failure)", records: progress.abandon())
        } else if isRunning, progress.isStalled(at: now) {
            meter.consumed.failed(
                client.problem.map { "\($0)" } ?? "tasks were not delivered", records: progress.abandon())
        }
        return effects
    }

    package func receive(_ frame: RawSpan, on link: LinkID, at now: Instant) -> [LinkEffect] {
        client.accept(frame, on: link, at: now)
        return step(.woke, at: now)
    }

    private func collect(at now: Instant) {
        for (acknowledgement, error) in client.takeResults() {
            guard let index = unconfirmed.firstIndex(where: { $0.acknowledgement == acknowledgement }) else {
                continue
            }
            let (count, since) = (acknowledgement.offsets.count, unconfirmed.remove(at: index).at)
            progress.heldCount -= count
            if let error {
                meter.consumed.failed("\(error)", records: count)
                continue
            }
            meter.consumed.records += count
            meter.consumed.bytes += count * recordBytes
            progress.accepted(count, at: now)
            if progress.lastDueMs == nil { meter.consumed.took(now - since, count: count) }
        }
        for delivery in client.takeDeliveries() {
            progress.heldCount += delivery.count
            meter.consumed.batchBytes += delivery.chunk.bytes.count
            if progress.lastDueMs != nil { measureLateness(of: delivery) }
            for range in delivery.acquired {
                let acknowledgement = ShareAcknowledgement(.accept, range.offsets, in: delivery.partition)
                client.acknowledge(acknowledgement, at: now)
                unconfirmed.append((acknowledgement, now))
            }
        }
    }

    private func measureLateness(of delivery: ShareDelivery) {
        let nowMs = wallClock().milliseconds
        do {
            try delivery.forEachRecord { record, payload, _ in
                guard var at = record.view.value?.lowerBound, let dueMs = try? readInt64(payload, &at),
                    (0...nowMs).contains(dueMs)
                else { return meter.consumed.failed("delivered before its time", records: 1) }
                meter.consumed.took((nowMs - dueMs) * 1_000_000)
            }
        } catch {
            meter.consumed.failed("\(error)", records: delivery.count)
        }
    }
}
