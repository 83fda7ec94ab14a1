import Glibc

/// `pread` and `pwrite`, continued after a partial transfer or EINTR. Writes return 0 or the errno.
enum PositionalIO {
    /// - Returns: the bytes read, which are fewer only at the end of the file; nil if `errno` is set.
    static func readAll(into buffer: UnsafeMutableRawBufferPointer, _ descriptor: Int32, _ position: Int64)
        -> Int?
    {
        var done = 0
        while done < buffer.count {
            let count = pread(
                descriptor, buffer.baseAddress! + done, buffer.count - done, Int(position) + done)
            if count == 0 { break }
            if count > 0 { done += count } else if errno != EINTR { return nil }
        }
        return done
    }

    static func writeAll(_ piece: UnsafeRawBufferPointer, _ descriptor: Int32, _ position: Int64)
        -> Int32
    {
        var done = 0
        while done < piece.count {
            let count = pwrite(
                descriptor, piece.baseAddress! + done, piece.count - done, Int(position) + done)
            if count >= 0 { done += count } else if errno != EINTR { return errno }
        }
        return 0
    }

    static func writeAll(
        _ pieces: [UnsafeRawBufferPointer], _ descriptor: Int32, _ position: Int64
    ) -> Int32 {
        var position = position
        var next = 0  // First piece not written whole,
        var skipped = 0  // and how much of it was.
        let width = min(pieces.count, 1024)  // IOV_MAX
        return withUnsafeTemporaryAllocation(of: iovec.self, capacity: width) { vector in
            while next < pieces.count {
                var count = 0
                while count < width, next + count < pieces.count {
                    let piece = UnsafeMutableRawBufferPointer(mutating: pieces[next + count])
                    let skip = count == 0 ? skipped : 0
                    vector[count] = iovec(
                        iov_base: piece.baseAddress.map { $0 + skip }, iov_len: piece.count - skip)
                    count += 1
                }
                var written = pwritev(descriptor, vector.baseAddress!, Int32(count), Int(position))
                if written < 0 {
                    if errno == EINTR { continue }
                    return errno
                }
                position += Int64(written)
                while next < pieces.count, written >= pieces[next].count - skipped {
                    written -= pieces[next].count - skipped
                    skipped = 0
                    next += 1
                }
                skipped += written
            }
            return 0
        }
    }
}
