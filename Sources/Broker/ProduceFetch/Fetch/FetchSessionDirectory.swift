import BrokerRuntime
import Partitions
import Synchronization

/// Finds consumers' fetch sessions across loops. A client may continue or close its session on a new connection.
final class FetchSessionDirectory: Sendable {
    /// Makes the session's loop give it up. The inner callback receives nil if it has ended meanwhile.
    typealias Release = LoopCallback<LoopCallback<MovedFetchSession?>>

    private struct Entry {
        let loop: LoopID
        let owner: Principal
        let release: Release
    }

    private let entries: Mutex<[Int32: Entry]> = Mutex([:])

    /// If two loops choose the same id, only the later session can move.
    func add(_ id: Int32, of owner: Principal, on loop: LoopID, release: Release) {
        entries.withLock { $0[id] = Entry(loop: loop, owner: owner, release: release) }
    }

    func remove(_ id: Int32, on loop: LoopID) {
        entries.withLock { if $0[id]?.loop == loop { $0[id] = nil } }
    }

    func take(_ id: Int32, of owner: Principal) -> Release? {
        entries.withLock { $0[id]?.owner == owner ? $0.removeValue(forKey: id)?.release : nil }
    }
}
