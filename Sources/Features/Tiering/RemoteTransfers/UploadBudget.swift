import BrokerRuntime
import Partitions
import RemoteReads
import Replicas
import Vocabulary

/// Shares memory and `remote.log.manager.copy.max.bytes.per.second` among the uploads in progress. Backlogs get what
/// is left, so that they do not delay the restore points of the other partitions.
final class UploadBudget {
    private struct Queue {
        typealias Waiter = (bytes: Int, resume: () -> Void)

        var current: ArraySlice<Waiter> = []
        var backlog: ArraySlice<Waiter> = []

        var isEmpty: Bool { current.isEmpty && backlog.isEmpty }

        mutating func append(_ waiter: Waiter, isBacklog: Bool) {
            if isBacklog { backlog.append(waiter) } else { current.append(waiter) }
        }
    }

    private static let bytesMax: Int = 32 << 20
    private static let backlogBytesMax: Int = 24 << 20

    private unowned let loop: ControlEnvironment
    private var bytes: Int = 0
    private var awaitingMemory: Queue = Queue()
    private var awaitingRate: Queue = Queue()
    private var isTimerSet: Bool = false

    init(loop: ControlEnvironment) { self.loop = loop }

    func reserve(_ count: Int, isBacklog: Bool, then resume: @escaping () -> Void) {
        awaitingMemory.append((count, resume), isBacklog: isBacklog)
        release(0)
    }

    func release(_ count: Int) {
        bytes -= count
        while bytes < Self.bytesMax,
            let next = awaitingMemory.current.popFirst()
                ?? (bytes < Self.backlogBytesMax ? awaitingMemory.backlog.popFirst() : nil)
        {
            bytes += next.bytes
            next.resume()
        }
    }

    func pace(_ count: Int, isBacklog: Bool, then resume: @escaping () -> Void) {
        awaitingRate.append((count, resume), isBacklog: isBacklog)
        sendDue()
    }

    private func sendDue() {
        let rate = loop.remote.storage.copyRate
        while !isTimerSet, !awaitingRate.isEmpty {
            if let free = rate.nextFree(after: loop.now) {
                isTimerSet = true
                return loop.timers.schedule(free) { [unowned self] in
                    isTimerSet = false
                    sendDue()
                }
            }
            guard let next = awaitingRate.current.popFirst() ?? awaitingRate.backlog.popFirst() else {
                return
            }
            rate.charge(next.bytes, at: loop.now)
            next.resume()
        }
    }
}
