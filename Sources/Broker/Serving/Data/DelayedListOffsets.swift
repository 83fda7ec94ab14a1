import Loops
import Messages
import Partitions
import Vocabulary

/// One loop's ListOffsets requests that wait for a `PendingFsync`. A connection has at most one, because its next
/// request does not begin before the response.
struct DelayedListOffsets {
    final class Entry {
        let request: ListOffsetsRequest
        let context: RequestContext
        var timer: TimerWheel<DataLoop.Timer>.Handle = .none
        /// By partition.
        fileprivate var places = [ObjectIdentifier: WaitLists<Wait>.Place]()

        fileprivate init(_ request: ListOffsetsRequest, _ context: RequestContext) {
            self.request = request
            self.context = context
        }
    }

    fileprivate struct Wait {
        let entry: Entry
        let sync: PendingFsync
    }

    /// Each partition's list is in offset order.
    private var waits = WaitLists<Wait>()
    private var byConnection = [UInt64: Entry]()

    var isEmpty: Bool { waits.count == 0 }

    /// - Returns: nil if none of `syncs` is pending any more.
    mutating func add(
        _ request: ListOffsetsRequest, _ context: RequestContext, awaiting syncs: [PendingFsync],
        on loop: LoopID
    ) -> Entry? {
        if syncs.isEmpty { return nil }
        let entry = Entry(request, context)
        for sync in syncs {
            let key = ObjectIdentifier(sync.partition)
            guard entry.places[key] == nil, sync.isPending(waking: loop) else { continue }
            entry.places[key] = waits.add(Wait(entry: entry, sync: sync), for: sync.partition)
        }
        if entry.places.isEmpty { return nil }
        let previous = byConnection.updateValue(entry, forKey: context.connection.id)
        invariant(previous == nil, "a connection has two delayed ListOffsets requests")
        return entry
    }

    /// Removes the requests that have nothing left to wait for, and renews the wake-up for the others.
    mutating func takeReady(after partition: Partition, on loop: LoopID) -> [Entry] {
        waits.removeAll(for: partition) { !$0.sync.isPending(waking: loop) }.compactMap { _, wait in
            wait.entry.places[ObjectIdentifier(partition)] = nil
            return wait.entry.places.isEmpty ? take(of: wait.entry.context.connection) : nil
        }
    }

    mutating func take(of connection: BrokerConnection) -> Entry? {
        guard let entry = byConnection.removeValue(forKey: connection.id) else { return nil }
        // The order affects only which list nodes are reused first.
        for place in entry.places.values { waits.remove(place) }
        return entry
    }
}
