package import Ports

/// Records which page cache holds a log directory's unsynced writes. A broker that is killed and starts again with the same
/// one has lost nothing.
///
/// The file is never fsynced: whatever loses a change to it also changes the page cache's id.
package enum PageCacheMarker {
    static let fileName: String = ".page-cache"

    /// The logs must hold everything that they have acknowledged and an election could rely on.
    package static func set(on disk: any Disk) throws(DiskError) {
        guard let id = disk.pageCacheID else { return }
        disk.close(try disk.writeWhole(fileName, Array(id.utf8)))
    }

    /// Removes the marker, because recovery is about to truncate the evidence of a failed write-back.
    /// - Returns: whether the page cache is the same, and has reported no such failure.
    static func take(from disk: any Disk) throws(DiskError) -> Bool {
        guard let bytes = try disk.readWhole(fileName) else { return false }
        try disk.remove(fileName)
        return disk.pageCacheID?.utf8.elementsEqual(bytes) == true && disk.discardWriteErrors(of: nil)
    }
}
