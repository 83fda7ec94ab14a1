import Vocabulary

/// The contents of a disk at one instant, including what was only in the page cache.
package struct DiskBackup: Sendable {
    /// How the contents were copied.
    package enum Level: String, Sendable {
        /// File by file, as `cp` and `tar` do: the restored files have new identities.
        case file
        /// As a volume snapshot: file identities are kept, and writes that were not fsynced may be lost.
        case block
    }

    fileprivate let state: SimulatedDisk.State
}

extension SimulatedDisk {
    /// Stable across renames and crashes. No other file of this disk ever has it, even after a wipe.
    package func fileIdentity(_ path: String) -> UInt64? {
        peek { $0.names.inode(of: path).map { UInt64($0) } }
    }

    package func fingerprint(ofDirectory directory: String) -> UInt64? {
        peek { state in
            guard state.names.isDirectory(directory) else { return nil }
            return state.names.entries(of: directory).reduce(0) { sum, entry in
                guard let inode = state.names.inode(of: entry.key), let file = state.files[inode] else {
                    return sum &+ 1
                }
                let values = [inode, file.bytes.count, file.writeCount] + entry.key.utf8.map(Int.init)
                return sum
                    &+ values.reduce(UInt64(1)) { hash, value in
                        var generator = SeededGenerator(seed: hash ^ UInt64(value))
                        return generator.next()
                    }
            }
        }
    }

    /// Takes a backup. A broker may be running on the disk.
    package func backup() -> DiskBackup { DiskBackup(state: peek { $0 }) }

    /// Replaces the contents with a backup of this or another disk. Nothing may be running on the disk.
    ///
    /// `seed` decides which of the unsynced writes a block-level backup contains.
    package func restore(_ backup: DiskBackup, level: DiskBackup.Level, seed: UInt64 = 0) {
        wipe()
        let source = backup.state
        peek { $0.nextInode = max($0.nextInode, source.nextInode) }
        switch level {
        case .file: copyFiles(from: source)
        case .block:
            peek { state in
                (state.files, state.used) = (source.files, source.used)
                (state.names, state.durableNames) = (source.names, source.durableNames)
                (state.unsynced, state.directorySyncs) = (source.unsynced, source.directorySyncs)
                state.open = source.open
            }
            var generator = SeededGenerator(seed: seed)
            crash(.power, using: &generator)
        }
    }

    private func copyFiles(from source: State) {
        for (path, entry) in source.names.tree(of: "").sorted(by: { $0.path < $1.path }) {
            switch entry {
            case .file(let inode): setBytes(source.files[inode]?.bytes ?? [], of: path)
            case .directory:
                peek { state in
                    state.setName(path, .directory)
                    state.setDurableName(path, .directory)
                }
            }
        }
    }
}
