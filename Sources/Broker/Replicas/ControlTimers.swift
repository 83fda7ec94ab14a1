import Vocabulary

/// Actions that the control loop runs later.
final class ControlTimers {
    private var actions: DueList<Instant, () -> Void> = DueList()

    var nextWake: Instant? { actions.next }

    func schedule(_ time: Instant, _ action: @escaping () -> Void) { actions.add(action, at: time) }

    func fire(at now: Instant) { while let (action, _) = actions.takeNext(at: now) { action() } }
}
