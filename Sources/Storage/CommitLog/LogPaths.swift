import Vocabulary

/// Names of a log's files: `orders-0/00000000000000000042.log`.
enum LogPaths {
    static let epochs = "leader-epoch-checkpoint"
    static let metadata = "partition.metadata"
    static let deleted = ".deleted"
    /// What compaction works on.
    static let cleaned = ".cleaned"
    /// What it has finished, and is about to put in the place of the segments between two offsets.
    static let compacted = ".compacted"
    /// The segment that follows a `compacted` one, if that has outgrown the segment it replaces.
    static let split = ".split"
    /// In a log's directory while it is copied there from another log directory.
    static let incomplete = "incomplete-copy"

    static func file(_ directory: String, _ offset: Offset, _ suffix: String) -> String {
        let digits = String(offset.value)
        return directory + "/" + String(repeating: "0", count: max(0, 20 - digits.utf8.count)) + digits
            + suffix
    }

    /// The offset in a file's name, when the rest of the name is `suffix`.
    static func offset(in name: String, suffix: String) -> Offset? {
        guard name.utf8.count == 20 + suffix.utf8.count, name.hasSuffix(suffix) else { return nil }
        return Int64(name.dropLast(suffix.utf8.count)).flatMap { $0 < 0 ? nil : Offset($0) }
    }

    static func compacted(_ directory: String, _ range: Range<Offset>) -> String {
        file(directory, range.lowerBound, file("", range.upperBound, compacted).replacing("/", with: "."))
    }

    static func compactedRange(in name: String) -> Range<Offset>? {
        let parts = name.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count == 3, "." + parts[2] == compacted, let first = Int64(parts[0]), let end = Int64(parts[1]), 0 <= first, first <= end
        else { return nil }
        return Offset(first)..<Offset(end)
    }
}
