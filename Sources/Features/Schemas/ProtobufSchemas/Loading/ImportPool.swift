import Synchronization
import Vocabulary

/// Linked imports by name and text, so that schemas share them.
///
/// Each file's memory is counted once. A file stays here, within the capacity, for as long as a schema uses it. A file
/// that finds no room belongs to its schema, and is part of that schema's `reservedBytes`.
package final class ImportPool: Sendable {
    struct Key: Hashable {
        let name: ExactText
        let text: ExactText
    }

    private struct Entry {
        let key: Key
        var file: LinkedFile

        var bytes: Int { file.footprint + Footprint.of(key.text.text) }
    }

    private struct State {
        /// Each file follows its inputs. This is the pool's only reference to it.
        var entries: [Entry] = []
        var indexes: [Key: [Int]] = [:]
        var members: Set<ObjectIdentifier> = []
        var bytes: Int = 0

        func files(for key: Key) -> [LinkedFile] { indexes[key, default: []].map { entries[$0].file } }

        mutating func append(_ entry: Entry) {
            indexes[entry.key, default: []].append(entries.count)
            members.insert(ObjectIdentifier(entry.file))
            bytes += entry.bytes
            entries.append(entry)
        }

        /// Goes backwards, because releasing a file can leave its inputs unused.
        mutating func removeUnused() {
            let count = entries.count
            var used: [Entry] = []
            while !entries.isEmpty {
                if !isKnownUniquelyReferenced(&entries[entries.count - 1].file) {
                    used.append(entries[entries.count - 1])
                }
                entries.removeLast()
            }
            if used.count == count {
                entries = used.reversed()
            } else {
                self = State()
                for entry in used.reversed() { append(entry) }
            }
        }
    }

    package static let shared: ImportPool = ImportPool(capacity: 64 << 20)

    private let capacity: Int
    private let state: Mutex<State> = Mutex(State())

    package init(capacity: Int) { self.capacity = capacity }

    package var bytes: Int { state.withLock { $0.bytes } }

    /// They differ in the files that they were linked with.
    func files(for key: Key) -> [LinkedFile] { state.withLock { $0.files(for: key) } }

    /// Returns the shared file, which another thread may have added first, or nil if there is no room.
    func share(_ file: LinkedFile, as key: Key) -> LinkedFile? {
        state.withLock { state in
            if let known = state.files(for: key).first(where: { $0.inputs.haveResults(file.inputs.results) })
            {
                return known
            }
            guard file.inputs.results.allSatisfy({ state.members.contains(ObjectIdentifier($0)) }) else {
                return nil
            }
            let entry = Entry(key: key, file: file)
            if state.bytes + entry.bytes > capacity { state.removeUnused() }
            guard state.bytes + entry.bytes <= capacity else { return nil }
            state.append(entry)
            return file
        }
    }
}
