import Ports
import Vocabulary

/// The files that hold one log's `SegmentManifest`.
///
/// Each change writes a new generation. Older ones are removed once it is durable, and the newest readable
/// one counts. Having no manifest is always safe: it only weakens `SegmentCheck`.
struct ManifestFiles {
    /// `manifest.<generation>.<first offset>.tmp`.
    ///
    /// Releases that do not maintain the manifest delete `*.tmp` when they open a log, so a rollback cannot
    /// leave a stale one. The first offset is in the name so that retention can move it on a full disk.
    struct Name {
        /// Generation 0 is an empty file: the log had a single segment.
        let generation: Int
        var firstOffset: Offset

        var text: String { "manifest.\(generation).\(firstOffset).tmp" }

        static func parse(_ text: String) -> Name? {
            guard text.hasPrefix("manifest.") else { return nil }
            let parts = text.split(separator: ".")
            guard parts.count == 4, let generation = UInt32(parts[1]), let offset = Int64(parts[2]) else {
                return nil
            }
            let name = Name(generation: Int(generation), firstOffset: Offset(offset))
            return name.text == text ? name : nil
        }
    }

    private let disk: any Disk
    private let directory: String
    /// Oldest first.
    private var names: [Name] = []
    private(set) var current: SegmentManifest?
    /// Whether `load` could read the newest generation.
    private(set) var isNewestReadable = true
    /// The highest generation so far.
    private(set) var generation = 0

    init(disk: any Disk, directory: String) {
        self.disk = disk
        self.directory = directory
    }

    /// Segments below this offset were deleted on purpose. Nil: there is no manifest file.
    var firstOffset: Offset? { names.last?.firstOffset }

    private func path(_ name: Name) -> String { directory + "/" + name.text }

    mutating func load(_ found: [Name]) throws(DiskError) {
        names = found.sorted { $0.generation < $1.generation }
        generation = names.last?.generation ?? 0
        for name in names.reversed() where current == nil {
            current =
                name.generation == 0
                ? SegmentManifest() : try disk.readWhole(path(name)).flatMap(SegmentManifest.decode)
            if current == nil { isNewestReadable = false }
        }
    }

    /// Records where a log with a single segment starts, before it gets a second one.
    mutating func begin(at firstOffset: Offset) throws(DiskError) {
        guard names.isEmpty else { return }
        let name = Name(generation: 0, firstOffset: firstOffset)
        disk.close(try disk.open(path(name), .create))
        names = [name]
        current = SegmentManifest()
    }

    /// Writes the next generation. The caller fsyncs the file and the directory, and closes the file.
    /// - Returns: nil if space or descriptors ran out. The outdated generations have been removed then.
    mutating func write(_ manifest: SegmentManifest, firstOffset: Offset) throws(DiskError) -> FileID? {
        let name = Name(generation: generation + 1, firstOffset: firstOffset)
        do {
            let file = try disk.writeWhole(path(name), manifest.encode())
            generation = name.generation
            names.append(name)
            current = manifest
            return file
        } catch {
            guard error.isResourceShortage else { throw error }
            try disk.remove(path(name))
            try removeAll()
            return nil
        }
    }

    func openNewest() throws(DiskError) -> FileID? {
        guard let name = names.last else { return nil }
        return try disk.open(path(name), .existing)
    }

    mutating func advance(to firstOffset: Offset) throws(DiskError) {
        guard let old = names.last, old.firstOffset < firstOffset else { return }
        let new = Name(generation: old.generation, firstOffset: firstOffset)
        do { try disk.rename(path(old), to: path(new)) } catch {
            // A cleaner of temporary files may have removed it.
            guard error.reason == .notFound else { throw error }
            return try removeAll()
        }
        names[names.count - 1] = new
    }

    /// Call once `generation` is durable.
    mutating func remove(before generation: Int) throws(DiskError) {
        while names.count > 1, names[1].generation <= generation {
            try disk.remove(path(names[0]))
            names.removeFirst()
        }
    }

    fileprivate mutating func removeAll() throws(DiskError) {
        for name in names { try disk.remove(path(name)) }
        names = []
        current = nil
    }

    /// Durably removes the manifest, before a change that would look like a loss.
    mutating func discard() throws(DiskError) {
        if names.isEmpty { return }
        try removeAll()
        try disk.sync(.directory(directory))
    }
}

extension Log {
    /// Writes the manifest if it has changed. The next sync makes it durable.
    func updateManifest(force: Bool = false) throws(DiskError) {
        // The metadata log has no checkpoints; the quorum verifies it.
        guard checkpoints != nil else { return }
        // The recovery point says all there is to say about most small logs.
        let isTrivial = segments.count == 1 && active.baseOffset == 0 && active.aborted.count == 0
        if isTrivial, manifest.firstOffset == nil { return }
        var entries: [SegmentManifest.Entry] = []
        do throws(DiskError) {
            for (index, segment) in segments.enumerated() {
                entries.append(
                    try .init(segment, end: segment === active ? nil : endOffset(ofSegment: index), disk))
            }
        } catch {
            guard error.isResourceShortage else { throw error }
            dirt.isDirectoryDirty = true
            return try manifest.removeAll()
        }
        let next = SegmentManifest(entries: entries, replacement: announcedCompaction?.entry)
        guard force || next != manifest.current else { return }
        dirt.isDirectoryDirty = true
        if let file = try manifest.write(next, firstOffset: segments[0].baseOffset) {
            dirt.add(file, temporary: true)
        }
    }
}
