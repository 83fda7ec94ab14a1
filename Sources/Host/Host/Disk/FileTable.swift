import Ports

/// The files of one directory by id, and which of them hold a descriptor just now.
///
/// Descriptors are a cache, since a broker has more files than a process may have open: when all places are
/// taken, the clock algorithm closes one not used lately, clean before dirty ones. A slot is pinned while a
/// call uses its descriptor; a pinned one is never closed under it. Guarded by its disk's lock, except for `pins`.
struct FileTable {
    /// A directory by its path, so that renaming it costs nothing per file below.
    final class Folder {
        var path: String
        /// The newest slot of each file name. Further ids of the file follow through `Slot.next`.
        var slots = FileNames()
        init(_ path: String) { self.path = path }
    }

    private struct Slot {
        var generation = 0
        var folder: Folder?  // nil: the slot is free, or forgotten while pinned.
        var name = ""
        var ringIndex: Int32 = -1  // Its place in `ring`, when it holds a descriptor.
        var next: Int32?
    }

    enum Pinned {
        case open(Int32)
        /// Pinned, but without a descriptor: open the path, then call `adopt`.
        case path(String)
        case unknown
    }

    /// The most common name. The literal needs no allocation.
    private static let firstSegment = "00000000000000000000.log"

    let descriptorsMax: Int
    private let pins: DescriptorPins
    private var slots: ContiguousArray<Slot> = []
    private var free: [Int32] = []
    private var ring: ContiguousArray<Int32> = []
    private var hand = 0
    private var folders: [String: Folder] = [:]
    private var nestedFolders = 0

    init(descriptorsMax: Int, pins: DescriptorPins = DescriptorPins()) {
        self.descriptorsMax = max(8, descriptorsMax)
        self.pins = pins
    }

    var descriptorCount: Int { ring.count }
    /// A call uses a descriptor just now.
    var isInUse: Bool { pins.isAnyPinned }

    // MARK: - Use

    mutating func pin(_ file: FileID) -> Pinned {
        guard let index = index(of: file) else { return .unknown }
        let descriptor = pins.withEntry(at: index) { entry in
            entry.pins += 1
            entry.wasUsed = true
            return entry.descriptor
        }
        return descriptor >= 0 ? .open(descriptor) : .path(path(of: index))
    }

    /// The pinned file was opened outside the lock.
    /// - Returns: the descriptor to use from now on, or nil when the file has another path by now: try again.
    ///   `surplus` are to be closed.
    mutating func adopt(_ descriptor: Int32, path: String, for file: FileID, surplus: inout [Int32]) -> Int32?
    {
        let index = file.slot
        if case let held = pins.withEntry(at: index, { $0.descriptor }), held >= 0 {
            surplus.append(descriptor)
            return held
        }
        guard slots[index].folder != nil, self.path(of: index) == path else {
            surplus.append(descriptor)
            return nil
        }
        hold(descriptor, at: index, surplus: &surplus)
        return descriptor
    }

    /// Frees the slot of a forgotten file after its last pin has ended.
    /// - Returns: a descriptor to close.
    mutating func recycle(_ file: FileID) -> Int32? { recycle(file.slot) }

    // MARK: - Names

    /// A new id for a file that is open.
    mutating func insert(path: String, descriptor: Int32, surplus: inout [Int32]) -> FileID {
        let index: Int
        if let reused = free.popLast() {
            index = Int(reused)
        } else {
            index = slots.count
            slots.append(Slot())
            pins.add(slot: index)
        }
        slots[index].generation += 1
        let file = FileID(slots[index].generation << 32 | index)
        pins.withEntry(at: index) { $0.file = file }
        place(index, at: path)
        hold(descriptor, at: index, surplus: &surplus)
        return file
    }

    func path(of file: FileID) -> String? { index(of: file).map { path(of: $0) } }

    mutating func forget(_ file: FileID) -> Int32? { index(of: file).flatMap { forget($0) } }

    /// Forgets every id of that file.
    mutating func forget(path: String) -> [Int32] {
        let (parent, name) = Self.split(path)
        return chain(from: folders[parent]?.slots[name]).compactMap { forget(Int($0)) }
    }

    /// Forgets every id below that directory.
    mutating func forget(below path: String) -> [Int32] {
        foldersAtOrBelow(path).flatMap(\.slots.values).flatMap { chain(from: $0) }.compactMap { forget(Int($0)) }
    }

    @_optimize(none)
    mutating func forgetAll() -> [Int32] {
        folders.values.flatMap(\.slots.values).flatMap { chain(from: $0) }.compactMap { forget(Int($0)) }
    }

    /// Files keep their ids when they, or a directory above them, get a new name. Whoever had the new name is
    /// forgotten.
    mutating func rename(_ path: String, to newPath: String) -> [Int32] {
        if path == newPath { return [] }
        let closed = forget(path: newPath)
        let (parent, name) = Self.split(path)
        for slot in chain(from: folders[parent]?.slots[name]) {
            displace(Int(slot))
            place(Int(slot), at: newPath)
        }
        for folder in foldersAtOrBelow(path) {
            folders[folder.path] = nil
            if folder.path.contains("/") { nestedFolders -= 1 }
            folder.path = newPath + folder.path.dropFirst(path.count)
            if folder.path.contains("/") { nestedFolders += 1 }
            folders[folder.path] = folder
        }
        return closed
    }

    // MARK: - Within

    private func index(of file: FileID) -> Int? {
        let index = file.slot
        guard index < slots.count, slots[index].generation == file.value >> 32, slots[index].folder != nil
        else {
            return nil
        }
        return index
    }

    private func path(of index: Int) -> String {
        let folder = slots[index].folder!.path
        return folder.isEmpty ? slots[index].name : "\(folder)/\(slots[index].name)"
    }

    private func chain(from first: Int32?) -> [Int32] {
        guard let first else { return [] }
        return Array(sequence(first: first) { slots[Int($0)].next })
    }

    private mutating func place(_ index: Int, at path: String) {
        var (parent, name) = Self.split(path)
        if name == Self.firstSegment { name = Self.firstSegment }
        let folder: Folder
        if let known = folders[parent] {
            folder = known
        } else {
            folder = Folder(parent)
            folders[parent] = folder
            if parent.contains("/") { nestedFolders += 1 }
        }
        slots[index].next = folder.slots.updateValue(Int32(index), forKey: name)
        slots[index].folder = folder
        slots[index].name = name
    }

    private mutating func displace(_ index: Int) {
        let folder = slots[index].folder!
        let (name, next) = (slots[index].name, slots[index].next)
        if let previous = chain(from: folder.slots[name]).first(where: { slots[Int($0)].next == Int32(index) }) {
            slots[Int(previous)].next = next
        } else {
            folder.slots[name] = next
        }
        if folder.slots.isEmpty {
            folders[folder.path] = nil
            if folder.path.contains("/") { nestedFolders -= 1 }
        }
        slots[index].folder = nil
    }

    private mutating func forget(_ index: Int) -> Int32? {
        displace(index)
        let isPinned = pins.withEntry(at: index) { entry in
            entry.file = nil
            return entry.pins > 0
        }
        return isPinned ? nil : recycle(index)
    }

    private mutating func recycle(_ index: Int) -> Int32? {
        let descriptor = pins.withEntry(at: index) { entry in
            defer { entry = DescriptorPins.Entry() }
            return entry.descriptor
        }
        if descriptor >= 0 { release(index) }
        slots[index].name = ""
        free.append(Int32(index))
        return descriptor >= 0 ? descriptor : nil
    }

    private mutating func hold(_ descriptor: Int32, at index: Int, surplus: inout [Int32]) {
        if ring.count >= descriptorsMax, let evicted = evict() { surplus.append(evicted) }
        pins.withEntry(at: index) { ($0.descriptor, $0.wasUsed) = (descriptor, true) }
        slots[index].ringIndex = Int32(ring.count)
        ring.append(Int32(index))
    }

    private mutating func release(_ index: Int) {
        let place = Int(slots[index].ringIndex)
        let last = ring.removeLast()
        if place < ring.count {
            ring[place] = last
            slots[Int(last)].ringIndex = Int32(place)
        }
        slots[index].ringIndex = -1
    }

    /// The clock: a slot used since the hand last passed is spared once. Dirty files are spared for a while
    /// too, since the kernel tells a failed write-back most surely to a descriptor that was open then.
    mutating func evict() -> Int32? {
        if ring.isEmpty { return nil }
        for step in 0..<(2 * ring.count + 16) {
            if hand >= ring.count { hand = 0 }
            let index = Int(ring[hand])
            let descriptor = pins.withEntry(at: index) { entry -> Int32? in
                let isSpared = entry.pins > 0 || entry.wasUsed || (entry.isDirty && step < 16)
                entry.wasUsed = false
                if isSpared { return nil }
                defer { entry.descriptor = -1 }
                return entry.descriptor
            }
            if let descriptor {
                release(index)
                return descriptor
            }
            hand += 1
        }
        return nil  // All are in use at this very moment: one too many for a moment.
    }

    /// - Returns: the file's descriptor, to be closed, unless it is in use.
    mutating func evict(_ file: FileID) -> Int32? {
        guard let index = index(of: file) else { return nil }
        let descriptor = pins.withEntry(at: index) { entry -> Int32? in
            guard entry.pins == 0, entry.descriptor >= 0 else { return nil }
            defer { entry.descriptor = -1 }
            return entry.descriptor
        }
        if descriptor != nil { release(index) }
        return descriptor
    }

    private func foldersAtOrBelow(_ path: String) -> [Folder] {
        var found = folders[path].map { [$0] } ?? []
        if nestedFolders > 0 { found += folders.values.filter { $0.path.hasPrefix(path + "/") } }
        return found
    }

    /// "orders-0/x.log" is "orders-0" and "x.log"; the root is "".
    static func split(_ path: String) -> (parent: String, name: String) {
        guard let slash = path.utf8.lastIndex(of: UInt8(ascii: "/")) else { return ("", path) }
        return (String(path[..<slash]), String(path[path.index(after: slash)...]))
    }
}
