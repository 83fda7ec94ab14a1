package import Partitions
import Vocabulary

/// A closure that another loop can have run, once, on the loop that created it.
///
/// Other threads only pass the reference along, so the closure may capture its loop's state.
package final class LoopCallback<Value: Sendable>: @unchecked Sendable {
    private let loop: LoopID
    private var body: ((Value) -> Void)?

    package init(on loop: LoopID, _ body: @escaping (Value) -> Void) {
        invariant(loop != .quorum, "the quorum loop does not run callbacks")
        self.loop = loop
        self.body = body
    }

    /// The message that runs the closure. It goes through the mailbox even on the same loop, so the closure
    /// never runs inside its caller.
    package func mail(_ value: Value) -> Mail {
        let run: @Sendable () -> Void = {
            // Releases the captured state here, on its own thread.
            guard let body = self.body.take() else { invariantFailed("a callback was called twice") }
            body(value)
        }
        return Mail(CallbackDue(run: run), to: loop)
    }
}

struct CallbackDue: LoopMessage {
    let run: @Sendable () -> Void
}
