import BrokerRuntime
import Partitions
import Replication
import Requests
import Vocabulary

/// One loop's requests that wait for a `PendingFsync`.
final class FsyncWaits: PartitionObserver {
    private final class Waiter: DelayedRequest {
        unowned let owner: FsyncWaits
        let connection: BrokerConnection?
        let resume: () -> Void
        var timer: LoopTimers.Timer?
        /// By partition.
        var places: [ObjectIdentifier: WaitLists<Wait>.Place] = [:]

        init(_ owner: FsyncWaits, _ connection: BrokerConnection?, resume: @escaping () -> Void) {
            self.owner = owner
            self.connection = connection
            self.resume = resume
        }

        func nextRequestArrived(apiKey: Int16, frame: UnsafeRawBufferPointer) {}
        func connectionClosed() { owner.remove(self) }
    }

    private struct Wait {
        let waiter: Waiter
        let sync: PendingFsync
    }

    private let loop: LoopEnvironment
    /// Each partition's list is in offset order.
    private var waits: WaitLists<Wait> = WaitLists()

    init(loop: LoopEnvironment, writer: PartitionWriter) {
        self.loop = loop
        writer.addObserver(self)
    }

    var isEmpty: Bool { waits.count == 0 }

    /// Calls `resume` when none of `syncs` is pending or the time is up, unless the connection closes first.
    func wait(
        for syncs: [PendingFsync], timeoutMs: Int32, on connection: BrokerConnection?,
        resume: @escaping () -> Void
    ) {
        if syncs.isEmpty { return resume() }
        let waiter = Waiter(self, connection, resume: resume)
        for sync in syncs {
            let key = ObjectIdentifier(sync.partition)
            guard waiter.places[key] == nil, sync.isPending(waking: loop.id) else { continue }
            waiter.places[key] = waits.add(Wait(waiter: waiter, sync: sync), for: sync.partition)
        }
        if waiter.places.isEmpty { return resume() }
        connection?.client.delayedRequest = waiter
        waiter.timer = loop.timers.schedule(at: loop.now.adding(milliseconds: Int64(timeoutMs))) {
            [unowned self] in
            remove(waiter)
            resume()
        }
    }

    var isObserving: Bool { !isEmpty }

    func partitionAdvanced(_ partition: Partition) {
        // `isPending` also renews the wake-up for the waits that remain.
        while let (place, wait) = waits.first(for: partition), !wait.sync.isPending(waking: loop.id) {
            waits.remove(place)
            wait.waiter.places[ObjectIdentifier(partition)] = nil
            guard wait.waiter.places.isEmpty else { continue }
            remove(wait.waiter)
            wait.waiter.resume()
        }
    }

    private func remove(_ waiter: Waiter) {
        loop.timers.cancel(waiter.timer.take())
        waiter.connection?.client.delayedRequest = nil
        // The order affects only which list nodes are reused first.
        for place in waiter.places.values { waits.remove(place) }
        waiter.places = [:]
    }
}
