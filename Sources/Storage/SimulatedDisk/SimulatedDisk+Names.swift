/// What a name stood for when a sync of its directory began; nil: it was gone.
struct NameChange: Sendable {
    let path: String
    let entry: NameTree.Entry?
}

extension SimulatedDisk.State {
    mutating func setName(_ path: String, _ entry: NameTree.Entry?) {
        let old = names[path]
        names[path] = entry
        unsynced[parent(of: path), default: [:]][path] = directorySyncs
        count(entry, insteadOf: old)
    }

    mutating func setDurableName(_ path: String, _ entry: NameTree.Entry?) {
        let old = durableNames[path]
        durableNames[path] = entry
        count(entry, insteadOf: old)
    }

    /// A file's bytes go with its last name, on the medium too.
    private mutating func count(_ new: NameTree.Entry?, insteadOf old: NameTree.Entry?) {
        if case .file(let inode) = new { files[inode]!.links += 1 }
        guard case .file(let inode) = old else { return }
        files[inode]!.links -= 1
        if files[inode]!.links == 0 { used -= files.removeValue(forKey: inode)!.allocatedBytes }
    }

    /// - Returns: its inode.
    mutating func makeFile(_ path: String) -> Int {
        let inode = nextInode
        nextInode += 1
        files[inode] = SimulatedFile()
        setName(path, .file(inode: inode))
        return inode
    }

    /// Changes a file's bytes.
    mutating func change(_ inode: Int, _ change: (inout SimulatedFile) -> Void) {
        let before = files[inode]!.allocatedBytes
        change(&files[inode]!)
        used += files[inode]!.allocatedBytes - before
    }

    /// Takes a name away, and the ids under which its file is open.
    mutating func unlink(_ path: String) {
        guard let entry = names[path] else { return }
        if case .file(let inode) = entry {
            for id in files[inode]!.openIDs where open[id]?.name == path {
                open[id] = nil
                files[inode]!.openIDs.remove(id)
            }
        }
        setName(path, nil)
    }

    private mutating func renameOpenFiles(_ path: String, to newPath: String) {
        guard case .file(let inode)? = names[path] else { return }
        for id in files[inode]!.openIDs where open[id]?.name == path { open[id]?.name = newPath }
    }

    mutating func move(_ path: String, to newPath: String) {
        unlink(newPath)
        renameOpenFiles(path, to: newPath)
        setName(newPath, names[path])
        setName(path, nil)
    }

    mutating func moveDirectory(_ path: String, to newPath: String) {
        func moved(_ name: String) -> String { newPath + name.dropFirst(path.count) }
        for (name, entry) in [(path, .directory)] + names.tree(of: path) {
            renameOpenFiles(name, to: moved(name))
            setName(moved(name), entry)
            setName(name, nil)
            // What lies below a renamed directory goes where its name goes; only that name is in doubt.
            guard entry == .directory, name != path || durableNames[name] == .directory else { continue }
            for (durable, entry) in durableNames.entries(of: name) where entry != .directory {
                setDurableName(moved(durable), entry)
                unsynced[moved(name), default: [:]][moved(durable)] = directorySyncs
            }
        }
    }

    // MARK: Syncs

    /// - Returns: what `endSync` is to make durable: of the names that changed what they are now; and the sync's number.
    mutating func beginSync(of directory: String) -> ([NameChange], number: Int) {
        directorySyncs += 1
        return (unsynced[directory, default: [:]].keys.map { NameChange(path: $0, entry: names[$0]) }, directorySyncs)
    }

    mutating func endSync(of directory: String, _ changes: [NameChange], number: Int) {
        directorySynced[directory] = number
        for change in changes where durableNames[change.path] != change.entry { setDurableName(change.path, nil) }
        for change in changes where durableNames[change.path] != change.entry {
            // A file that is gone meanwhile, bytes and all, needs no name.
            if case .file(let inode) = change.entry, files[inode] == nil { continue }
            setDurableName(change.path, change.entry)
        }
        // Those that changed since it began are left.
        unsynced[directory] = unsynced[directory]?.filter { $0.value >= number }
        if unsynced[directory]?.isEmpty == true { unsynced[directory] = nil }
    }

    mutating func syncNames(of directory: String) {
        let (changes, number) = beginSync(of: directory)
        endSync(of: directory, changes, number: number)
    }

    mutating func losePower(using generator: inout some RandomNumberGenerator) {
        for directory in Set([""] + names.directories + durableNames.directories).sorted()
        where Bool.random(using: &generator) {
            if names.isDirectory(directory) { syncNames(of: directory) }
        }
        let left = durableNames.tree(of: "")
        names = NameTree()
        for inode in files.keys { files[inode]!.links = 0 }
        for (path, entry) in left {
            names[path] = entry
            if case .file(let inode) = entry { files[inode]!.links += 2 }
        }
        durableNames = names
        unsynced = [:]
        files = files.filter { $0.value.links > 0 }
        for inode in files.keys.sorted() { files[inode]!.losePower(using: &generator) }
        used = files.values.reduce(0) { $0 + $1.allocatedBytes }
    }
}
