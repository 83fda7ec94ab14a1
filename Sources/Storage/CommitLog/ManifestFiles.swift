import Ports
import Vocabulary

/// The files that hold one log's `SegmentManifest`.
///
/// A roll appends to the newest generation, and any other change writes a new one. Older ones are removed
/// once it is durable, and the newest readable one counts.
/// Having no manifest is always safe: it only weakens `SegmentCheck`.
final class ManifestFiles {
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
    @Indirect private(set) var current: SegmentManifest?
    /// Whether `load` could read the newest generation.
    private(set) var isNewestReadable = true
    /// The highest generation so far.
    private(set) var generation = 0
    /// A segment that `current` lists as sealed may have changed.
    var needsFullUpdate = true
    /// Where the newest generation ends.
    private var appendPosition: Int64 = 0
    /// Bounds the file's size. It is 0 for a loaded file, whose end may be torn.
    private var appendsLeft = 0

    init(disk: any Disk, directory: String) {
        self.disk = disk
        self.directory = directory
    }

    /// Segments below this offset were deleted on purpose. Nil: there is no manifest file.
    var firstOffset: Offset? { names.last?.firstOffset }

    var hasOlderGenerations: Bool { names.count > 1 }

    private func path(_ name: Name) -> String { directory + "/" + name.text }

    func load(_ found: [Name]) throws(DiskError) {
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
    func begin(at firstOffset: Offset) throws(DiskError) {
        guard names.isEmpty else { return }
        let name = Name(generation: 0, firstOffset: firstOffset)
        disk.close(try disk.open(path(name), .create))
        names = [name]
        current = SegmentManifest()
    }

    /// Writes the next generation. The caller fsyncs the file and the directory, and closes the file.
    /// - Returns: nil if space or descriptors ran out. The outdated generations have been removed then.
    func write(_ manifest: SegmentManifest, firstOffset: Offset) throws(DiskError) -> FileID? {
        let name = Name(generation: generation + 1, firstOffset: firstOffset)
        do {
            let bytes = manifest.encode()
            let file = try disk.writeWhole(path(name), bytes)
            (appendPosition, appendsLeft) = (Int64(bytes.count), manifest.entries.count)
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

    /// Extends the newest generation. The caller fsyncs and closes the file.
    /// - Returns: nil if a new generation must be written instead.
    private func append(_ tail: [SegmentManifest.Entry]) throws(DiskError) -> FileID? {
        guard appendsLeft > 0, let name = names.last else { return nil }
        let bytes = SegmentManifest(entries: tail).encode()
        var opened: FileID?
        do {
            let file = try disk.open(path(name), .existing)
            opened = file
            try disk.writeBytes(bytes, to: file, at: appendPosition)
        } catch {
            if let opened { disk.close(opened) }
            appendsLeft = 0
            guard error.isResourceShortage || error.reason == .notFound else { throw error }
            return nil
        }
        appendPosition += Int64(bytes.count)
        appendsLeft -= 1
        // Taken out first, so that the entries are not copied.
        var extended = current.take()
        extended?.extend(with: tail)
        current = extended
        return opened
    }

    func openNewest() throws(DiskError) -> FileID? {
        guard let name = names.last else { return nil }
        return try disk.open(path(name), .existing)
    }

    func advance(to firstOffset: Offset) throws(DiskError) {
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
    func remove(before generation: Int) throws(DiskError) {
        while names.count > 1, names[1].generation <= generation {
            try disk.remove(path(names[0]))
            names.removeFirst()
        }
    }

    private func removeAll() throws(DiskError) {
        for name in names { try disk.remove(path(name)) }
        names = []
        current = nil
        appendsLeft = 0
    }

    /// Durably removes the manifest, before a change that would look like a loss.
    func discard() throws(DiskError) {
        if names.isEmpty { return }
        try removeAll()
        try disk.sync(.directory(directory))
    }

    /// Records appends and rolls without visiting the older segments. The next sync makes them durable.
    /// - Returns: false if `update` is needed.
    func extend(_ segments: [Segment], replacement: SegmentManifest.Entry?, _ syncs: SyncTracker)
        throws(DiskError) -> Bool
    {
        guard !needsFullUpdate, current?.replacement == replacement,
            let count = current?.entries.count, let last = current?.entries.last,
            count <= segments.count, segments[count - 1].baseOffset == last.baseOffset,
            let tail = try entries(of: segments, from: count - 1)
        else { return false }
        if tail == [last] { return true }
        guard let file = try append(tail) else { return false }
        syncs.add(file, closing: true)
        return true
    }

    /// - Returns: nil if descriptors ran out.
    private func entries(of segments: [Segment], from first: Int) throws(DiskError) -> [SegmentManifest
        .Entry]?
    {
        do throws(DiskError) {
            return try (first..<segments.count).map { index throws(DiskError) in
                let end = index == segments.count - 1 ? nil : segments[index + 1].baseOffset
                return try SegmentManifest.Entry(segments[index], end: end, disk)
            }
        } catch {
            guard error.isResourceShortage else { throw error }
            return nil
        }
    }

    /// Writes the manifest if it has changed. The next sync makes it durable.
    func update(_ segments: [Segment], replacement: SegmentManifest.Entry?, _ syncs: SyncTracker, force: Bool)
        throws(DiskError)
    {
        // The recovery point says all there is to say about most small logs.
        let isTrivial = segments.count == 1 && segments[0].baseOffset == 0 && segments[0].abortedCount == 0
        if isTrivial, firstOffset == nil { return }
        guard let entries = try entries(of: segments, from: 0) else {
            syncs.directoryChanged()
            return try removeAll()
        }
        let next = SegmentManifest(entries: entries, replacement: replacement)
        if force || next != current {
            syncs.directoryChanged()
            if let file = try write(next, firstOffset: segments[0].baseOffset) {
                syncs.add(file, closing: true)
            }
        }
        needsFullUpdate = false
    }
}
