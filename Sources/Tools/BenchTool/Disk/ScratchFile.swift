import CLinux
import ClientRuntime
import CommandSupport
import Glibc

/// An open file without a name. Its space is freed when the last reference to it goes away.
final class ScratchFile: Sendable {
    struct IOError: Error, CustomStringConvertible {
        let code: Int32
        let description: String
    }

    private let descriptor: Int32
    private let directory: String

    init(descriptor: Int32, directory: String) {
        self.descriptor = descriptor
        self.directory = directory
    }

    deinit { close(descriptor) }

    /// The same file with O_DIRECT, opened as the broker opens its journal.
    func reopenedDirect() throws -> ScratchFile {
        let direct = nt_open_direct("/proc/self/fd/\(descriptor)")
        guard direct >= 0 else { throw failure("open with O_DIRECT", errno) }
        return ScratchFile(descriptor: direct, directory: directory)
    }

    /// Reserves space without writing it. Does nothing if the file system cannot.
    func allocate(_ bytes: Int) throws {
        let code = posix_fallocate(descriptor, 0, bytes)
        guard code == 0 || code == EOPNOTSUPP || code == EINVAL else { throw failure("fallocate", code) }
    }

    func write(_ bytes: UnsafeRawBufferPointer, at position: Int) throws {
        var done = 0
        while done < bytes.count {
            let count = pwrite(descriptor, bytes.baseAddress! + done, bytes.count - done, position + done)
            if count > 0 {
                done += count
            } else if count == 0 || errno != EINTR {
                throw failure("write", count == 0 ? ENOSPC : errno)
            }
        }
    }

    func sync() throws {
        guard fdatasync(descriptor) == 0 else { throw failure("fdatasync", errno) }
    }

    private func failure(_ call: String, _ code: Int32) -> IOError {
        IOError(code: code, description: "\(call) failed in \(directory): \(describe(code))")
    }
}
