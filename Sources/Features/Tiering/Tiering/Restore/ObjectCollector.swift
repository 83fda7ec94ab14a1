import BrokerRuntime
import Metadata
import RemoteLog
import RemoteTransfers
import Replicas
import Vocabulary

/// Runs the `PointExpiry` after each restore point, and when a point or a lease expires.
final class ObjectCollector {
    private let loop: ControlEnvironment
    private let controller: ControllerClient
    private let expiry: PointExpiry
    /// With the next point to collect up to. Its wait lets reads of older manifests end.
    private var next: (schedule: RestoreSchedule, due: Instant)?
    /// Set while the last collection had to leave objects for a lease or an older point.
    private var resting: (id: Int64, retentionMs: Int64, until: Timestamp)?
    private var failures: (count: Int, reason: String) = (0, "")
    private var isRunning: Bool = false
    private var failureLine: RepeatedLine = RepeatedLine()
    private var leaseLine: RepeatedLine = RepeatedLine()

    init(loop: ControlEnvironment, controller: ControllerClient) {
        (self.loop, self.controller, expiry) = (loop, controller, PointExpiry(loop: loop))
    }

    /// Why unused objects stay, unless a single failure or a drill's lease is the reason.
    var problem: String? {
        guard failures.count > 1, !loop.image.remote.schedule.isCollected,
            loop.image.restorePointWriter == loop.nodeID,
            !Canary.hidesRefusedDeletes.isChosen
        else { return nil }
        return failures.reason
    }

    /// Whether restores cannot go back as far as the default retention says.
    var hasLimitedPoints: Bool {
        guard let time = expiry.limitedAt, loop.remoteSettings.limitsPoints else { return false }
        let ageMs: Int64 = loop.turn.now.expiryTime.milliseconds - time.milliseconds
        return ageMs < loop.remoteSettings.pointRetentionMs
    }

    func startIfDue() {
        let schedule = loop.image.remote.schedule
        guard !isRunning, !schedule.isCollected, !schedule.isForked, let newest = schedule.newest,
            let history = loop.image.history
        else { return }
        let retentionMs = loop.remoteSettings.pointRetentionMs
        if let resting, resting.id == newest.id, resting.retentionMs == retentionMs,
            loop.turn.now.expiryTime <= resting.until
        {
            return
        }
        let (collected, due) =
            next ?? (schedule, loop.now.adding(milliseconds: 2 * loop.remoteSettings.taskIntervalMs))
        next = loop.now < due ? (collected, due) : nil
        guard next == nil, let id = collected.newest?.id else { return }
        isRunning = true
        expiry.run(collected, of: history.id) { [unowned self] result in
            switch result {
            case .success(let outcome):
                failures.count = 0
                guard outcome.lease != nil || outcome.keepsOlderPoints else {
                    return controller.submit(.remote(.collected(id: id))) { [unowned self] _ in
                        isRunning = false
                    }
                }
                // A holder may release its lease early.
                let recheck = outcome.lease.map {
                    min(
                        $0.expiry.milliseconds,
                        loop.turn.now.expiryTime.milliseconds + loop.remoteSettings.uploadIntervalMs)
                }
                resting = (
                    id, retentionMs,
                    Timestamp(milliseconds: min(recheck ?? .max, outcome.nextExpiry?.milliseconds ?? .max))
                )
                if let lease = outcome.lease, leaseLine.occurred(at: loop.now) != nil {
                    loop.log(
                        .info,
                        "A restore holds a lease; the objects of its restore point stay in the bucket.",
                        [("holder", "\(lease.holder)"), ("until", "\(lease.expiry)")])
                }
            case .failure(let error):
                failures = (failures.count + 1, "\(error)")
                if failureLine.occurred(at: loop.now) != nil {
                    loop.log(.warning, "Cannot delete unused objects.", [("reason", "\(error)")])
                }
            }
            isRunning = false
        }
    }
}
