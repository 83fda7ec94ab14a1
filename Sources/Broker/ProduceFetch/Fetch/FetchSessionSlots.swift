import Synchronization

/// Counts the fetch sessions of all data loops against `max.incremental.fetch.session.cache.slots`.
package final class FetchSessionSlots: Sendable {
    /// Slots beyond the limit, so that consumers cannot crowd out replication. Any client may claim to be a follower.
    package static let followerReserve: Int = 4096

    let directory: FetchSessionDirectory = FetchSessionDirectory()
    private let limit: Int
    private let used: Atomic<Int> = Atomic(0)

    package init(limit: Int) { self.limit = limit }

    package var isFull: Bool { used.load(ordering: .relaxed) >= limit }

    /// - Returns: false if no slot is free.
    package func take(forFollower: Bool) -> Bool {
        let allowed = limit + (forFollower ? Self.followerReserve : 0)
        if used.add(1, ordering: .relaxed).newValue <= allowed { return true }
        release()
        return false
    }

    package func release() { used.subtract(1, ordering: .relaxed) }
}
