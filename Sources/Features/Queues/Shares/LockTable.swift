import Coordinators
import Vocabulary

/// The connection under which records were acquired.
package struct SessionToken: Hashable, Sendable {
    package let loop: Int
    package let connection: UInt64

    package init(loop: Int, connection: UInt64) {
        self.loop = loop
        self.connection = connection
    }
}

/// The acquisition locks of one queue. A lock covers the records of one fetch or renewal.
struct LockTable {
    struct Lock {
        let member: MemberHash
        /// Nil for a lock that an earlier leader granted.
        let session: SessionToken?
        let deadline: Instant
        /// Some may have left the lock since.
        let offsets: [Int64]
        fileprivate var heldCount: Int
    }

    private var locks: [UInt32: Lock] = [:]
    private var deadlines: Deadlines<UInt32> = Deadlines()
    private var lastID: UInt32 = 0

    var nextDeadline: Instant? { locks.isEmpty ? nil : deadlines.next }

    subscript(id: UInt32) -> Lock? { locks[id] }

    mutating func add(
        _ offsets: [Int64], for member: MemberHash, _ session: SessionToken?, until deadline: Instant
    )
        -> UInt32
    {
        // Ids wrap around long after any lock has ended. Entries without a lock have the id 0.
        lastID = lastID == .max ? 1 : lastID + 1
        locks[lastID] = Lock(
            member: member, session: session, deadline: deadline, offsets: offsets, heldCount: offsets.count)
        deadlines.set(lastID, at: deadline)
        return lastID
    }

    /// One record has left the lock.
    mutating func release(_ id: UInt32) {
        guard let index = locks.index(forKey: id) else { invariantFailed("an entry names a missing lock") }
        locks.values[index].heldCount -= 1
        guard locks.values[index].heldCount == 0 else { return }
        locks.remove(at: index)
        deadlines.cancel(id)
    }

    /// The caller must release its records.
    mutating func takeExpired(at now: Instant) -> UInt32? { deadlines.takeDue(at: now) }

    func ids(where matches: (Lock) -> Bool) -> [UInt32] {
        locks.compactMap { matches($0.value) ? $0.key : nil }.sorted()
    }
}
