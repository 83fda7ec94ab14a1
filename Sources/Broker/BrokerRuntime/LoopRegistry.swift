package import Vocabulary

/// A part of a loop that has a deadline of its own. For a single action, use the loop's timers.
package protocol LoopService: AnyObject {
    /// Must return at once unless something is due. A data loop calls it only as `LoopEnvironment.wakeServices` says.
    func advance()
    /// When the next turn must begin at the latest.
    var nextWake: Instant? { get }
}

extension LoopService {
    package var nextWake: Instant? { nil }
}

/// The parts that are registered with one loop. Everything runs in the order of registration, so that the simulator can
/// repeat a run.
package final class LoopRegistry: LoopService {
    package let mailboxes: Mailboxes = Mailboxes()
    private var services: [any LoopService] = []
    private var parts: [(type: ObjectIdentifier, value: Any)] = []

    package init(work: BackgroundWork) {
        mailboxes.open(WorkDone.self) { work.finished($0.work) }
        mailboxes.open(CallbackDue.self) { $0.run() }
    }

    /// Keeps a part for the life of the loop, and lets others find it by its static type.
    @discardableResult
    package func add<Part>(_ part: Part) -> Part {
        invariant(!parts.contains { $0.type == ObjectIdentifier(Part.self) }, "\(Part.self) was added twice")
        parts.append((ObjectIdentifier(Part.self), part))
        return part
    }

    package func part<Part>() -> Part {
        for part in parts where part.type == ObjectIdentifier(Part.self) { return part.value as! Part }
        invariantFailed(
            "\(Part.self) has not been added to this loop; its feature must come earlier in the list")
    }

    package func run(_ services: any LoopService...) { self.services += services }

    package func advance() { for service in services { service.advance() } }

    package var nextWake: Instant? { services.reduce(nil) { Instant.earliest($0, $1.nextWake) } }

    /// Breaks the reference cycles between the loop and its parts.
    package func close() {
        mailboxes.close()
        (services, parts) = ([], [])
    }
}
