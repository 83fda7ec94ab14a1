import SimulatedDisk
import Vocabulary

/// Damages single files on the disk of a stopped broker.
struct FileDamage {
    private let disk: SimulatedDisk
    private let world: World

    init(_ disk: SimulatedDisk, _ world: World) {
        self.disk = disk
        self.world = world
    }

    /// Picks a kind of file and then a file of that kind, so that the many index files do not dominate.
    func pickFile(where isAllowed: (String) -> Bool) -> String? {
        let byKind = Dictionary(grouping: disk.paths.filter(isAllowed)) { $0.filter { !$0.isNumber } }
        let kinds = byKind.keys.sorted().flatMap { repeatElement($0, count: $0.hasSuffix(".log") ? 4 : 1) }
        return kinds.randomElement(using: &world.faults).flatMap {
            byKind[$0]?.randomElement(using: &world.faults)
        }
    }

    /// Removes the file, or sometimes the whole directory that it is in.
    func remove(_ path: String) {
        guard let slash = path.lastIndex(of: "/"), world.faults.once(in: 6) else {
            return removeDurably(path) { try disk.remove(path) }
        }
        removeDirectory(String(path[..<slash]))
    }

    func removeDirectory(_ path: String) { removeDurably(path) { try disk.removeDirectory(path) } }

    func shorten(_ path: String) {
        // Preallocated zeros at the end do not count.
        guard let bytes = disk.bytes(of: path), let last = bytes.lastIndex(where: { $0 != 0 }) else { return }
        let size = world.faults.once(in: 4) ? 0 : Int.random(in: 0...last, using: &world.faults)
        world.note(.world, "OPERATOR: shortens", text: "\(disk.name)/\(path) from \(bytes.count) to \(size)")
        disk.setBytes(Array(bytes[..<size]), of: path)
    }

    func corruptLastMetadataBatch() {
        guard
            let path = disk.paths.last(where: {
                $0.hasPrefix(Volumes.metadataDirectory) && $0.hasSuffix(".log")
            }),
            let last = disk.bytes(of: path)?.lastIndex(where: { $0 != 0 })
        else { return }
        disk.corrupt(path, at: last)
    }

    /// Flips a bit in some of the journal's writes. See `JournalFormat` for the layout.
    /// - Parameter atEnd: in the last writes, where it looks like a torn write, and not in the others.
    func corruptJournal(atEnd: Bool = false) {
        let (blockBytes, headerBytes, writesInFlight) = (4096, 48, 4)
        for path in disk.paths where path.hasPrefix("journal-") {
            guard let bytes = disk.bytes(of: path), bytes.count > 2 * blockBytes else { continue }
            func number(at start: Int) -> UInt64 {
                bytes.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: start + 24, as: UInt64.self) }
            }
            let journalIDs = [bytes[8..<24], bytes[blockBytes + 8..<blockBytes + 24]]
                .filter { $0.contains { $0 != 0 } }
            let writes = stride(from: 2 * blockBytes, through: bytes.count - blockBytes, by: blockBytes)
                .filter { journalIDs.contains(bytes[$0 + 8..<$0 + 24]) }
                .sorted { number(at: $0) < number(at: $1) }
            for start in atEnd ? writes.suffix(writesInFlight) : writes.dropLast(writesInFlight)
            where world.faults.once(in: 3) {
                disk.corrupt(path, at: start + headerBytes)
            }
        }
    }

    private func removeDurably(_ path: String, _ remove: () throws -> Void) {
        world.note(.world, "OPERATOR: removes", text: "\(disk.name)/\(path)")
        do {
            try remove()
            try disk.syncAll()
        } catch { invariantFailed("\(path) cannot be removed: \(error)") }
    }
}
