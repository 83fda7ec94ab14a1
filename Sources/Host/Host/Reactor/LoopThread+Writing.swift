import BrokerRuntime
import CLinux
import Partitions
import Platform
import Ports
import Vocabulary

/// What the logic wants written for good, and waits for.
extension LoopThread {
    /// - Returns: false when the pool is to do it.
    func beginToWrite(_ request: SyncRequest) -> Bool {
        guard case .journal = request.owner, context.settings.usesIOUring else { return false }
        if writes == nil, !hasNoWrites {
            writes = WriteRing(logger: context.logger, batches: id != .quorum && !isFinishing)
            hasNoWrites = writes == nil
            sender.batch = writes?.batch
            if let writes, writes.batch == nil { watch(writes.descriptor, Self.writesWord) }
        }
        return writes?.begin(request) ?? false
    }

    /// Between a journal write and its fdatasync, io_uring interrupts the wait and posts a completion. Neither is worth a turn.
    func wait(for events: inout [nt_event], timeout: Int32) -> Int32 {
        var left = timeout
        while true {
            if let writes, let batch = writes.batch {
                let count = batch.poll(epoll, for: &events, timeout: writes.collect() ? 0 : left)
                if writes.collect() {
                    events[Int(count)] = nt_event(data: Self.writesWord, events: NT_READABLE)
                    return count + 1
                }
                if count > 0 || left == 0 || batch.hasStalled { return count }
            } else {
                let count = nt_epoll_wait(epoll, &events, Int32(events.count), left)
                guard left > 0, count < 0 || count == 1 && events[0].data & Self.writesWord != 0 && writes?.collect() == false else { return count }
            }
            left = Int32(max(0, Int64(timeout) - SystemClock.instant().milliseconds(since: now.instant)))
        }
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
