package import Ports
import Synchronization

/// The blocks that one log directory holds without data in them: those that active segments have preallocated, and
/// a small reserve for deletions. On a full XFS volume, even a rename or an empty file fails.
package final class ReservedSpace: Sendable {
    /// One segment's share of the limit. It counts in full until the segment drops it.
    final class Grant {
        let byteCount: Int64
        private let space: ReservedSpace

        fileprivate init(_ byteCount: Int64, of space: ReservedSpace) {
            (self.byteCount, self.space) = (byteCount, space)
        }

        deinit { space.state.withLock { [byteCount] in $0.granted -= byteCount } }
    }

    private struct State {
        var limit: Int64 = .max
        var granted: Int64 = 0
    }

    /// An empty file, with the reserve preallocated after its end.
    package static let fileName: String = ".reserved-space"
    /// Kept for a start: another program can take at once what a running broker releases.
    private static let startFileName: String = ".reserved-space-start"
    /// A grant takes this part of what is left, so that the first partitions leave some for the others.
    private static let shareDivisor: Int64 = 64
    private static let shareBytesMin: Int64 = 32 << 10

    private let disk: any Disk
    private let state: Mutex<State> = Mutex(State())
    private let hasReserve: Atomic<Bool> = Atomic(false)

    init(disk: any Disk) { self.disk = disk }

    // MARK: - Preallocation

    package var preallocatedBytes: Int64 { state.withLock { $0.granted } }

    /// Applies to later grants.
    package func limitPreallocation(to byteCount: Int64) { state.withLock { $0.limit = byteCount } }

    /// - Returns: nil if the limit is used up.
    func grant(upTo wanted: Int64) -> Grant? {
        let count = state.withLock { state in
            let left = max(0, state.limit - state.granted)
            let count = min(wanted, left, max(left / Self.shareDivisor, Self.shareBytesMin))
            state.granted += count
            return count
        }
        return count > 0 ? Grant(count, of: self) : nil
    }

    // MARK: - The reserve

    private static func reserveBytes(of space: DiskSpace) -> Int64 { min(4 << 20, space.total / 128) }

    /// Allocates the reserve if it is missing and the disk can spare it. Blocks.
    package func restoreReserve(_ space: DiskSpace) throws(DiskError) {
        let byteCount = Self.reserveBytes(of: space)
        guard !hasReserve.load(ordering: .relaxed), space.available > 4 * byteCount else { return }
        var isReserved = true
        for (name, size) in [(Self.fileName, byteCount), (Self.startFileName, byteCount / 4)] {
            let file = try disk.open(name, .create)
            defer { disk.close(file) }
            isReserved = disk.reserve(file, upTo: size) && isReserved
        }
        hasReserve.store(isReserved, ordering: .relaxed)
    }

    /// Blocks.
    func releaseReserve(_ name: String = fileName) throws(DiskError) {
        guard disk.exists(name) else { return }
        let file = try disk.open(name, .existing)
        defer { disk.close(file) }
        try disk.truncate(file, to: 0)
        hasReserve.store(false, ordering: .relaxed)
    }

    /// For what must precede a deletion: a start, or the metadata record that asks for it. Blocks.
    package func releaseReserveIfFull(atStart: Bool = false) throws(DiskError) {
        let space = try disk.space()
        guard space.available < Self.reserveBytes(of: space) / 4 else { return }
        try releaseReserve()
        if atStart { try releaseReserve(Self.startFileName) }
    }
}
