import BrokerRuntime
import CLinux
import Partitions

/// What the logic wants written for good, and waits for.
extension LoopThread {
    /// - Returns: false when the pool is to do it.
    func beginToWrite(_ request: SyncRequest) -> Bool {
        guard case .journal = request.owner else { return false }
        if writes == nil, !hasNoWrites {
            writes = WriteRing(logger: context.logger)
            hasNoWrites = writes == nil
            if let writes { watch(writes.descriptor, Self.writesWord) }
        }
        return writes?.begin(request) ?? false
    }

    func writesEnded() {
        writes?.takeEnded { request, isDone in
            if isDone {
                logic.deliver(SyncsDone([SyncOutcome(owner: request.owner, error: nil)]), now: now)
            } else {
                // As the pool does it, an error has its reason too.
                context.sync(request)
            }
        }
    }

    /// The kernel reads from memory of ours until a write has ended.
    func awaitWrites() {
        while let writes, !writes.isIdle {
            writes.wait()
            writesEnded()
            settle()
        }
    }
}
