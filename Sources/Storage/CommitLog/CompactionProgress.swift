import Ports
import Vocabulary

/// What the last round of compaction left to do.
///
/// Its file is never fsynced. If it is lost or outdated, more of the log counts as dirty, and the next round finds the
/// delete horizons in the batches. But it must not outlive the records that it describes: their successors would pass
/// for clean, and a value could outlive its tombstone.
struct CompactionProgress {
    static let fileName: String = "compaction-progress"

    /// Each key occurs once below this offset.
    var cleanOffset: Offset = 0
    var isUnfinished: Bool = false
    var pending: [PendingRemoval] = []

    /// Nil if the file is missing or corrupt.
    static func read(from store: SegmentStore) throws(DiskError) -> CompactionProgress? {
        guard let bytes = try store.disk.readWhole(store.directory + "/" + fileName) else { return nil }
        return ChecksummedFile.decode(bytes) { input in
            try CompactionProgress(
                cleanOffset: Offset(input.zigzag64()), isUnfinished: input.boolean(),
                pending: input.array { input throws(FieldError) in
                    try PendingRemoval(end: Offset(input.zigzag64()), horizon: input.zigzag64())
                })
        }
    }

    func write(to store: SegmentStore) throws(DiskError) {
        let bytes: [UInt8] = ChecksummedFile.encode { output in
            output.put(zigzag: cleanOffset.value)
            output.put(isUnfinished)
            output.put(pending) { output, removal in
                output.put(zigzag: removal.end.value)
                output.put(zigzag: removal.horizon)
            }
        }
        do { store.disk.close(try store.disk.writeWhole(store.directory + "/" + Self.fileName, bytes)) } catch
        {
            guard error.isResourceShortage else { throw error }
        }
    }

    static func removeDurably(from store: SegmentStore) throws(DiskError) {
        try MarkerFile(name: fileName, in: store.directory).clear(on: store.disk)
    }
}
