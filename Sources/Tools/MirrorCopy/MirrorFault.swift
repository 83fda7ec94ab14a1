/// Something that is wrong with a copy. The target stores it as an item of `mirror.faults`: `KIND` or `KIND:PARTITION`.
package struct MirrorFault: Hashable, Sendable, CustomStringConvertible {
    /// The most serious first.
    package enum Kind: String, CaseIterable, Sendable {
        // The mirror removes these when their cause has ended.

        /// The source's log starts after records that nobody is known to have deleted.
        case lostStart = "source-lost-start"
        /// The source's log ends before the copy, or has other records there.
        case lostEnd = "source-lost-end"
        /// The source's topic was deleted or re-created.
        case replaced = "source-replaced"
        /// The copy starts later than the source's log.
        case lacksStart = "target-lacks-start"
        /// An error that retries do not solve.
        case blocked
        case schemaConflict = "schema-conflict"
        case missingConfig = "missing-config"
        /// A subject has other versions in the target's own registry.
        case divergedSubject = "diverged-subject"
        /// A group's position cannot be copied, or is later than on the source.
        case wrongPosition = "wrong-position"

        // These cannot be found again later, and stay until the operator removes them. The mirror repairs the first if it can.

        case missedTombstones = "missed-tombstones"
        case skipped
        case missingSchemas = "missing-schemas"
        case unverified

        /// The target may have the only copy of some records.
        package var isLoss: Bool { self == .lostStart || self == .lostEnd }
        /// The copy lacks records or deletions that the source has had.
        package var isIncomplete: Bool { [.skipped, .missedTombstones, .lacksStart].contains(self) }
        /// It is damage to the records, and not the state of a running mirror, so a promotion keeps it.
        package var isPermanent: Bool {
            [.missedTombstones, .skipped, .missingSchemas, .unverified].contains(self)
        }
    }

    package let kind: Kind
    /// Nil if it concerns the whole topic.
    package let partition: Int32?

    package init(_ kind: Kind, partition: Int32? = nil) { (self.kind, self.partition) = (kind, partition) }

    /// Nil for an item that this release does not know.
    package init?(_ text: String) {
        let fields = text.split(separator: ":", omittingEmptySubsequences: false)
        guard fields.count <= 2, let kind = Kind(rawValue: String(fields[0])) else { return nil }
        let partition = fields.dropFirst().first.flatMap { Int32($0) }
        guard fields.count == 1 || partition != nil else { return nil }
        self.init(kind, partition: partition)
    }

    package var description: String { kind.rawValue + (partition.map { ":\($0)" } ?? "") }
}
