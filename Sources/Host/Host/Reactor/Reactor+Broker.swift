package import Assembly
package import BrokerCore
package import BrokerRuntime
import Platform
import Synchronization
import Vocabulary

extension ControlLoop: ControlLogic {}

extension DataLoop: LoopLogic {}

extension QuorumLoop: LoopLogic {}

/// The loop threads are generic, and are only specialized when this module starts them.
extension Reactor {
    /// - Returns: false if shutdown has already begun.
    package func startDataLoops(of features: Features) -> Bool {
        startLoops { id in
            var generator = SystemRandomNumberGenerator()
            return DataLoop(id: id, features: features, now: SystemClock.now(), seed: generator.next())
        }
    }

    /// Creates the quorum loop and then the control loop, each on its own thread.
    package func startMetadataLoops(_ start: BrokerStart, recoveryThreads: Int) throws(StartError) {
        let failure = Monitor<StartError??>(nil)
        startQuorum {
            do throws(StartError) {
                let loop = try start.quorumLoop(now: SystemClock.now())
                failure.withLock { $0 = .some(nil) }
                failure.wakeAll()
                return loop
            } catch {
                failure.withLock { $0 = .some(error) }
                failure.wakeAll()
                return nil
            }
        }
        if let error = failure.wait({ $0 }) {
            finishQuorum(by: SystemClock.instant().adding(milliseconds: 1000))
            throw error
        }
        startControl {
            start.controlLoop(now: SystemClock.now()) { count, body in
                Self.inParallel(count, threads: recoveryThreads, body)
            }
        }
    }

    /// Calls `body` for each index below `count`, in some order, on that many threads; returns when all are
    /// done.
    @_optimize(none)
    private static func inParallel(_ count: Int, threads: Int, _ body: @escaping @Sendable (Int) -> Void) {
        let next = Mutex(0)
        let chunk = max(1, min(64, count / (threads * 4)))
        let work: @Sendable () -> Void = {
            while true {
                let start = next.withLock { next in
                    defer { next += chunk }
                    return next
                }
                if start >= count { return }
                for index in start..<min(count, start + chunk) { body(index) }
            }
        }
        // A few are done sooner than a thread is started.
        let others = count < 4 ? [] : (1..<max(2, threads)).map { HostThread("recovery-\($0)", work) }
        work()
        for thread in others { thread.join() }
    }
}
