import Vocabulary

/// Tracks `leader-epoch-checkpoint`, which is fsynced under a temporary name, renamed, and made durable by the
/// next fsync of its directory. Until then the recovery point stays at or below the first changed epoch, so
/// that recovery finds it in the batches.
struct EpochCheckpointState {
    private(set) var version: UInt64 = 0
    private(set) var renamedVersion: UInt64 = 0
    /// The start of the first epoch that is not durable.
    private(set) var missingFrom: Offset?
    private var writtenVersion: UInt64 = 0

    var isUnwritten: Bool { writtenVersion != version }

    mutating func changed(from offset: Offset) {
        version += 1
        missingFrom = min(missingFrom ?? offset, offset)
    }

    mutating func renameFailed() { writtenVersion = renamedVersion }
    mutating func wrote() { writtenVersion = version }
    mutating func renamed(_ version: UInt64) { renamedVersion = max(renamedVersion, version) }
    mutating func becameDurable(_ durable: UInt64) { if durable == version { missingFrom = nil } }
}
