import CLinux
import Glibc
import Ports
import Synchronization

/// Descriptors that bypass the page cache, opened on first use.
struct DirectDescriptors: ~Copyable, Sendable {
    /// -1 if the file system does not support direct I/O.
    private let descriptors = Mutex<[(file: FileID, descriptor: Int32)]>([])

    func descriptor(of file: FileID, path: () -> String?) -> Int32? {
        let descriptor = descriptors.withLock { descriptors in
            for known in descriptors where known.file.value == file.value { return known.descriptor }
            let new = path().map { nt_open_direct($0) } ?? -1
            // A shortage of descriptors is temporary, so it is not cached.
            if new >= 0 || errno != EMFILE && errno != ENFILE { descriptors.append((file, new)) }
            return new
        }
        return descriptor < 0 ? nil : descriptor
    }

    func closeAll() {
        descriptors.withLock { descriptors in
            for (_, descriptor) in descriptors where descriptor >= 0 { close(descriptor) }
            descriptors = []
        }
    }
}
