import MirrorCopy

/// A topic's faults of one kind, with their remedy.
struct FaultDescription {
    private static let partitionsMax: Int = 10
    private static let manual: String = "see 'When the source loses records' in docs/operate/standby.md"

    let kind: MirrorFault.Kind
    let message: String

    /// The most serious first.
    static func all(_ faults: Set<MirrorFault>, of topic: String) -> [FaultDescription] {
        MirrorFault.Kind.allCases.compactMap { kind in
            let own = faults.filter { $0.kind == kind }
            if own.isEmpty { return nil }
            let partitions = own.compactMap(\.partition).sorted()
            let list = partitions.prefix(partitionsMax).map(String.init).joined(separator: ", ")
            let place =
                partitions.isEmpty
                ? ""
                : " (partition\(partitions.count > 1 ? "s" : "") \(list)\(partitions.count > partitionsMax ? ", ..." : ""))"
            return FaultDescription(kind: kind, message: "topic \(topic)\(place): \(text(of: kind, topic))")
        }
    }

    private static func text(of kind: MirrorFault.Kind, _ topic: String) -> String {
        let promote =
            "stop the topic's clients, run 'needletail mirror promote \(topic) --force --from SOURCE'"
        return switch kind {
        case .lostStart:
            "the source lacks its oldest records after a restore, a recovery, or a loss of its bucket or files, so the target "
                + "keeps them and the copy has stopped. To copy them back, \(promote), delete the topic on the source, "
                + "and mirror it in the other direction; first \(manual). To give them up, trim or delete the topic on the target"
        case .lostEnd:
            "the source has lost records at the end of its log, so the target keeps them and the copy has stopped. "
                + "To copy them back, \(promote), and run 'mirror demote' and 'mirror' in the other direction; \(manual)"
        case .replaced: "the source's topic was deleted or re-created, and the target has the old records"
        case .blocked: "the copy has stopped at an error; run the mirror to see it"
        case .schemaConflict:
            "the copy has stopped at a conflict with the target's schemas; run the mirror to see it"
        case .missingConfig:
            "the target does not accept one of its configs; run the mirror to see which. If that is cleanup.policy, "
                + "the mirror has turned retention and compaction off; set them again once the policy is right"
        case .lacksStart:
            "the target lacks older records that the source has; delete the topic on the target to copy it again, "
                + "or trim the source too"
        case .divergedSubject:
            "one of its subjects has other versions than on the source; 'mirror promote --dry-run --from SOURCE' names it"
        case .wrongPosition:
            "a group's position cannot be copied, or is later than on the source, so the group may skip records; "
                + "'mirror promote --dry-run --from SOURCE' names it"
        case .missedTombstones:
            "the source may have removed tombstones before they were copied, so deleted keys may remain; if the mirror "
                + "does not repair that and the source has lost nothing, delete the topic on the target and copy it again"
        case .skipped: "the source removed records before they were copied"
        case .missingSchemas:
            "its records seem to have schema ids that were not copied; its consumers need a registry with the source's ids"
        case .unverified:
            "the copy was resumed after the source had compacted the last copied record, so the histories were not compared"
        }
    }
}
