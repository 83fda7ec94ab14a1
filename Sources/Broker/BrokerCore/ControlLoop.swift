package import BrokerRuntime
import Partitions
import Ports
package import Replicas
package import Vocabulary

/// A broker's control loop: applies the committed metadata, maintains the logs and runs the admin requests. It
/// only passes events to `ControlServices`.
///
/// Confined to one thread. It reads no clock and never waits for an fsync. Unlike a data loop, it may take
/// milliseconds per call, and cuts longer work into slices.
package final class ControlLoop {
    let loop: ControlEnvironment
    let services: ControlServices

    /// Asks the quorum to register the broker. The logs are opened when it has.
    package init(
        features: Features, directories: [OpenedDirectory], seed: UInt64, now: Moment,
        inParallel: @escaping ParallelFor
    ) {
        loop = ControlEnvironment(broker: features.broker, directories: directories, now: now)
        services = ControlServices(loop: loop, features: features, seed: seed, inParallel: inParallel)
        services.lifecycle.register(directories, seed: seed)
    }

    deinit { loop.close() }

    package func deliver(_ message: any LoopMessage, now: Moment) {
        loop.turn.begin(at: now)
        if !loop.isStopped { LoopGuard.run { loop.registry.mailboxes.deliver(message) } }
    }

    /// Runs what is due, and the next slice of long work.
    /// - Returns: when to call again at the latest.
    package func advance(to now: Moment) -> Instant? {
        loop.turn.begin(at: now)
        if loop.isStopped { return nil }
        let due: any LoopService = loop.phase == .registering ? services.controller : loop.registry
        LoopGuard.run { due.advance() }
        return due.nextWake
    }

    package func takeOutbound() -> [LoopEffect] {
        loop.postWakeUps()
        services.leaderChanges.post()
        return loop.turn.takeEffects()
    }

    /// Blocks. The data loops have stopped, and the host has completed their fsyncs.
    package func shutdown(now: Moment) {
        loop.turn.begin(at: now)
        if loop.isStopped { return }
        loop.isStopped = true
        services.provisioner.stop()
        services.mover.stop()
        services.closedLogs.stop()
        services.lifecycle.closeLogs()
    }
}
