import Synchronization

/// The memory that one kind of state takes on a broker. Clients can add to it with every new name or id.
package final class MemoryAccount: Sendable {
    package let limit: Int
    private let byteCount: Atomic<Int> = Atomic(0)
    private let refusalCount: Atomic<Int> = Atomic(0)

    package init(limit: Int = .max) { self.limit = limit }

    package var bytes: Int { byteCount.load(ordering: .relaxed) }
    package var refusals: Int { refusalCount.load(ordering: .relaxed) }
    package var freeBytes: Int { max(0, limit - bytes) }
    /// What is idle should be released early.
    package var isLow: Bool { bytes > limit / 2 }

    /// - Parameter isNew: new names get only three quarters, which leaves room for the established ones.
    package func hasRoom(of max: Int? = nil, isNew: Bool) -> Bool {
        bytes < (isNew ? (max ?? limit) / 4 * 3 : max ?? limit)
    }

    package func noteRefusal() { refusalCount.add(1, ordering: .relaxed) }

    fileprivate func add(_ count: Int) { byteCount.add(count, ordering: .relaxed) }
}

/// One owner's part of an account, which is released with it.
package final class MemoryShare {
    package let total: MemoryAccount
    private var byteCount: Int = 0

    package init(of account: MemoryAccount) { total = account }

    deinit { total.add(-byteCount) }

    package func add(_ count: Int) {
        byteCount += count
        total.add(count)
    }

    package func set(_ count: Int) { if count != byteCount { add(count - byteCount) } }
}
