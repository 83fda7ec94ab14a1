import Ports
import Vocabulary

/// What lies in a partition's directory, by kind.
struct Inventory {
    private(set) var segments: [Offset] = []
    private(set) var indexes: Set<Offset> = []
    private(set) var timeIndexes: Set<Offset> = []
    /// Of aborted transactions.
    private(set) var abortedIndexes: Set<Offset> = []
    private(set) var snapshots: [Offset] = []
    private(set) var manifests: [ManifestFiles.Name] = []
    /// Segments that were renamed for deletion. Their files are among the debris.
    private(set) var deleted: Set<Offset> = []
    private(set) var hasEpochs = false
    private(set) var hasMetadata = false
    private(set) var hasRemovals = false
    private(set) var hasProgress: Bool = false
    /// Left behind by something that did not finish; nothing of value.
    private(set) var debris: [String] = []
    /// Whole segments that compaction made and was about to put in place.
    private(set) var swapped: [Offset] = []
    /// The same of ours, which say whose place they take.
    private(set) var compacted: [Range<Offset>] = []
    /// Segments that take their places together with the compacted one that ends there.
    private(set) var splits: [Offset] = []

    init(_ entries: [DirectoryEntry]) {
        for entry in entries where !entry.isDirectory { sort(entry.name) }
        let ends = compacted.map(\.upperBound)
        debris += splits.filter { !ends.contains($0) }.map { LogPaths.file("", $0, ".log" + LogPaths.split) }
        splits.removeAll { !ends.contains($0) }
        let bases = Set(segments + swapped)
        for offset in indexes where !bases.contains(offset) {
            debris.append(LogPaths.file("", offset, ".index"))
        }
        for offset in timeIndexes where !bases.contains(offset) {
            debris.append(LogPaths.file("", offset, ".timeindex"))
        }
        for offset in abortedIndexes where !bases.contains(offset) {
            debris.append(LogPaths.file("", offset, ".txnindex"))
        }
        debris = debris.map { $0.hasPrefix("/") ? String($0.dropFirst()) : $0 }.sorted()
    }

    private mutating func sort(_ name: String) {
        if let offset = LogPaths.offset(in: name, suffix: ".log") {
            segments.append(offset)
        } else if let offset = LogPaths.offset(in: name, suffix: ".index") {
            indexes.insert(offset)
        } else if let offset = LogPaths.offset(in: name, suffix: ".timeindex") {
            timeIndexes.insert(offset)
        } else if let offset = LogPaths.offset(in: name, suffix: ".txnindex") {
            abortedIndexes.insert(offset)
        } else if let offset = LogPaths.offset(in: name, suffix: ".snapshot") {
            snapshots.append(offset)
        } else if name == LogPaths.epochs {
            hasEpochs = true
        } else if name == LogPaths.metadata {
            hasMetadata = true
        } else if name == RemovalHistory.fileName {
            hasRemovals = true
        } else if name == CompactionProgress.fileName {
            hasProgress = true
        } else if let offset = LogPaths.offset(in: name, suffix: ".log.swap") {
            swapped.append(offset)
        } else if let offset = LogPaths.offset(in: name, suffix: ".log" + LogPaths.split) {
            splits.append(offset)
        } else if let range = LogPaths.compactedRange(in: name) {
            compacted.append(range)
        } else if let manifest = ManifestFiles.Name.parse(name) {
            manifests.append(manifest)
        } else if [".tmp", ".cleaned", ".deleted", ".swap"].contains(where: name.hasSuffix) {
            debris.append(name)
            if let offset = LogPaths.offset(in: name, suffix: ".log" + LogPaths.deleted) { deleted.insert(offset) }
        }
        // Anything else is not ours and stays.
    }
}
