import Loops
import Metadata
import RemoteLog
import Vocabulary

/// Starts an `ObjectCollection` after each restore point.
final class ObjectCollector {
    private let loop: ControlEnvironment
    private let controller: ControllerClient
    /// The next point to collect up to. Its wait lets reads of older manifests end.
    private var next: (point: RestoreSchedule.Point, due: Instant)?
    /// Set while the last collection had to leave objects for a lease.
    private var leased: (id: Int64, until: Timestamp)?
    private var failures: (count: Int, reason: String) = (0, "")
    private var isRunning: Bool = false
    private var failureLine: RepeatedLine = RepeatedLine()
    private var leaseLine: RepeatedLine = RepeatedLine()

    init(loop: ControlEnvironment, controller: ControllerClient) {
        (self.loop, self.controller) = (loop, controller)
    }

    /// Why unused objects stay, unless a single failure or a drill's lease is the reason.
    var problem: String? {
        guard failures.count > 1, !loop.image.remote.schedule.isCollected,
            loop.image.restorePointWriter == loop.nodeID,
            !Canary.hidesRefusedDeletes.isChosen
        else { return nil }
        return failures.reason
    }

    @_optimize(none)
    func startIfDue() {
        let schedule = loop.image.remote.schedule
        guard !isRunning, !schedule.isCollected, !schedule.isForked, let newest = schedule.newest,
            let history = loop.image.history
        else { return }
        if let leased, leased.id == newest.id, loop.turn.now.expiryTime <= leased.until { return }
        let (point, due) =
            next ?? (newest, loop.now.adding(milliseconds: 2 * loop.configs.remote.taskIntervalMs))
        next = loop.now < due ? (point, due) : nil
        guard next == nil else { return }
        isRunning = true
        ObjectCollection(upTo: point, of: history.id, loop: loop) { [unowned self] result in
            if case .failure(let error) = result {
                failures = (failures.count + 1, "\(error)")
            } else {
                failures.count = 0
            }
            switch result {
            case .success(nil):
                return controller.submit(.remote(.collected(id: point.id))) { [unowned self] _ in
                    isRunning = false
                }
            case .success(let (holder, expiry)?):
                leased = (point.id, expiry)
                if leaseLine.occurred(at: loop.now) != nil {
                    loop.log(
                        .info,
                        "A restored cluster holds a lease; the objects of its restore point stay in the bucket.",
                        [("history", "\(holder)"), ("until", "\(expiry)")])
                }
            case .failure(let error):
                if failureLine.occurred(at: loop.now) != nil {
                    loop.log(.warning, "Cannot delete unused objects.", [("reason", "\(error)")])
                }
            }
            isRunning = false
        }.start()
    }
}
