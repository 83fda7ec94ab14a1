package import Admin

/// The leader epoch is not copied, because a consumer on the target would wait for the target to reach the source's.
extension CommittedOffset {
    /// An offset after the end of the copy would make a consumer reset its position.
    package func limited(to copiedEnd: Int64) -> CommittedOffset {
        CommittedOffset(offset: min(offset, copiedEnd), metadata: metadata)
    }

    /// How far the target may follow this offset of the source, without passing records whose results it lacks.
    ///
    /// A group that has no offset yet gets 0, because it might otherwise start at the end of the log.
    /// - Parameter released: the group's newest offset whose results the target has.
    /// - Returns: nil if the target's offset is to stay.
    package func following(_ current: CommittedOffset?, released: CommittedOffset?) -> CommittedOffset? {
        if offset <= max(0, current?.offset ?? 0, released?.offset ?? 0) { return self }
        guard let current else { return released ?? CommittedOffset(offset: 0) }
        return released.flatMap { $0.offset > current.offset ? $0 : nil }
    }

    /// Whether this offset of the source is to replace the target's.
    ///
    /// Consumers may already use the group on the target, so only the mirror's own commit is ever moved back.
    /// - Parameter copied: what this process last gave the target, or found equal in both clusters.
    package func replaces(_ current: CommittedOffset?, copied: CommittedOffset?) -> Bool {
        guard let current else { return true }
        return self != current && (offset > current.offset || current == copied)
    }
}
