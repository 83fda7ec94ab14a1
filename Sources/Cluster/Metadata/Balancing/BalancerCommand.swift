package import Vocabulary

/// One step of the executor. The controller refuses it if the state has changed since the executor read it.
package struct BalancerStep: Hashable, Sendable {
    /// The new state without `started`, and with the version that it was derived from.
    package var state: BalancerState
    package var started: [ReplicaMove] = []
    /// Their preferred leaders are elected.
    package var finished: [ReplicaMove] = []
    /// Their reassignments are cancelled.
    package var reverted: [ReplicaMove] = []

    package init(_ state: BalancerState) { self.state = state }
}

package enum BalancerCommand: Hashable, Sendable {
    /// If the task is running already, this changes its limits.
    case submit(BalanceIntent)
    case cancel(BalanceTask)
    case step(BalancerStep)
    /// Drops what is left of an unregistered node that has no vote.
    case forget(BrokerID)

    private enum Kind: UInt64 { case submit = 1, cancel, step, forget }

    func encode(to out: inout FieldWriter) {
        switch self {
        case .submit(let intent):
            out.put(type: Kind.submit)
            intent.encode(to: &out)
        case .cancel(let task):
            out.put(type: Kind.cancel)
            task.encode(to: &out)
        case .step(let step):
            out.put(type: Kind.step)
            step.state.encode(to: &out)
            for moves in [step.started, step.finished, step.reverted] {
                out.put(moves) { $1.encode(to: &$0) }
            }
        case .forget(let id):
            out.put(type: Kind.forget)
            out.put(id)
        }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        switch try input.type(Kind.self) {
        case .submit: self = .submit(try BalanceIntent(from: &input))
        case .cancel: self = .cancel(try BalanceTask(from: &input))
        case .step:
            var step = BalancerStep(try BalancerState(from: &input))
            step.started = try input.array(ReplicaMove.init(from:))
            step.finished = try input.array(ReplicaMove.init(from:))
            step.reverted = try input.array(ReplicaMove.init(from:))
            self = .step(step)
        case .forget: self = .forget(try input.broker())
        }
    }
}
