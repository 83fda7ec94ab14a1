/// A group's committed offset in one partition.
package struct MirroredOffset: Equatable, Sendable {
    package let offset: Int64
    package let leaderEpoch: Int32
    package let metadata: String

    package init(offset: Int64, leaderEpoch: Int32 = -1, metadata: String = "") {
        (self.offset, self.leaderEpoch, self.metadata) = (offset, leaderEpoch, metadata)
    }

    /// What to commit on the target for this offset of the source; nil if the target's stays.
    ///
    /// The result has no leader epoch, because a consumer would wait for the target to reach the source's. It is never
    /// after `copiedEnd`, which would make a consumer reset its position.
    /// - Parameter hasMoved: consumers have joined the group on the target, so its offsets there never go back.
    package func commit(over current: MirroredOffset?, copiedEnd: Int64, hasMoved: Bool) -> MirroredOffset? {
        let wanted = MirroredOffset(offset: min(offset, copiedEnd), metadata: metadata)
        guard let current, wanted.offset <= current.offset else { return wanted }
        // Only consumers commit with a leader epoch.
        if hasMoved || current.leaderEpoch >= 0 { return nil }
        // Another process may have copied more, and committed accordingly.
        if wanted.offset < offset, offset >= current.offset { return nil }
        return wanted.offset == current.offset && metadata.utf8.elementsEqual(current.metadata.utf8)
            ? nil : wanted
    }
}
