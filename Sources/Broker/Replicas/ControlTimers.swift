import BrokerRuntime
package import Vocabulary

/// Actions that the control loop runs later.
package final class ControlTimers: LoopService {
    private var actions: DueList<Instant, () -> Void> = DueList()

    private let turn: LoopTurn

    init(turn: LoopTurn) { self.turn = turn }

    var nextWake: Instant? { actions.next }

    package func schedule(_ time: Instant, _ action: @escaping () -> Void) { actions.add(action, at: time) }

    func advance() { while let (action, _) = actions.takeNext(at: turn.now.instant) { action() } }
}
