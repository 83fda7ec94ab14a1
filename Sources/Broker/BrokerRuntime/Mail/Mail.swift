package import Partitions

/// A value that one loop sends to another. The module that handles it declares it, and its type selects the mailbox.
package protocol LoopMessage: Sendable {}

/// A message and the loop that it is for.
package struct Mail: Sendable {
    package let message: any LoopMessage
    package let loop: LoopID

    package init(_ message: any LoopMessage, to loop: LoopID) { (self.message, self.loop) = (message, loop) }

    package init(synced outcomes: [SyncOutcome], to loop: LoopID) { self.init(SyncsDone(outcomes), to: loop) }

    package init(worked work: any Work, to loop: LoopID) { self.init(WorkDone(work), to: loop) }

    package static func control(_ message: any LoopMessage) -> Mail { Mail(message, to: .control) }

    package static func quorum(_ message: any LoopMessage) -> Mail { Mail(message, to: .quorum) }
}

/// The results of the receiver's `SyncRequest`s.
package struct SyncsDone: LoopMessage {
    package let outcomes: [SyncOutcome]

    package init(_ outcomes: [SyncOutcome]) { self.outcomes = outcomes }
}

package struct WorkDone: LoopMessage {
    let work: any Work

    package init(_ work: any Work) { self.work = work }
}
