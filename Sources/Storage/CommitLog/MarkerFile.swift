package import Ports
import Vocabulary

/// An empty file in a log directory. It needs no data block and cannot be torn.
///
/// An `expects` marker is set after the file it names is durable, and cleared before that file is removed.
/// A marker without its file therefore cannot result from a crash.
package struct MarkerFile: Sendable {
    let name: String
    private let directory: String

    /// - Parameter directory: relative to the log directory.
    package init(name: String, in directory: String = "") {
        self.name = name
        self.directory = directory
    }

    private var path: String { directory.isEmpty ? name : directory + "/" + name }

    /// The directory may have lost acknowledged records, and the controller does not know yet.
    static let unreportedLoss = MarkerFile(name: "unreported-loss")
    static let expectsCheckpoints = MarkerFile(name: ".expects-checkpoints")
    private static let journalPrefix = ".expects-journal."

    /// The id shows whether a release that ignores markers has run since: every start draws a new one.
    static func expectsJournal(_ id: UUID128) -> MarkerFile { MarkerFile(name: "\(journalPrefix)\(id)") }

    @_optimize(none)
    static func expectedJournals(on disk: any Disk) throws(DiskError) -> [UUID128] {
        try disk.list("").filter { $0.name.hasPrefix(journalPrefix) }
            .compactMap { UUID128(String($0.name.dropFirst(journalPrefix.count))) }
    }

    package func isSet(on disk: any Disk) -> Bool { disk.exists(path) }

    package func set(on disk: any Disk) throws(DiskError) {
        disk.close(try disk.open(path, .create))
        try disk.sync(.directory(directory))
    }

    /// For a marker that only improves detection: a full disk must not stop the caller.
    func setIfPossible(on disk: any Disk) throws(DiskError) {
        do { try set(on: disk) } catch {
            guard error.isResourceShortage else { throw error }
        }
    }

    package func clear(on disk: any Disk) throws(DiskError) {
        guard isSet(on: disk) else { return }
        try disk.remove(path)
        try disk.sync(.directory(directory))
    }
}
