/// The largest unit in which Linux evicts from the page cache on x86-64.
package let cacheFolioBytesMax: Int64 = 2 << 20

extension Disk {
    /// Writes the file's bytes from `start` on again, so that the next fsync covers them.
    ///
    /// After a failed write-back, Linux keeps the pages readable and marks them clean. They are evicted before
    /// the write, because the file system also caches the state of their blocks with them.
    package func rewrite(_ file: FileID, from start: Int64 = 0) throws(DiskError) {
        discardWriteErrors(of: file)
        var (position, size) = (start, try size(file))
        while position < size {
            let end = min(size, (position / cacheFolioBytesMax + 1) * cacheFolioBytesMax)
            let bytes = try readBytes(file, at: position, count: Int(end - position))
            dropCache(file, in: position..<end)
            try writeBytes(bytes, to: file, at: position)
            position = end
        }
    }
}
