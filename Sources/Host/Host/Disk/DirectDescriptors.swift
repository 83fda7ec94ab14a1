import CLinux
import Glibc
import Ports
import Synchronization

/// Descriptors that bypass the page cache, opened on first use.
struct DirectDescriptors: ~Copyable, Sendable {
    /// -1 if the file system does not support direct I/O.
    private let descriptors = Mutex<[FileID: Int32]>([:])

    func descriptor(of file: FileID, path: () -> String?) -> Int32? {
        let descriptor = descriptors.withLock { descriptors in
            if let known = descriptors[file] { return known }
            let new = path().map { nt_open_direct($0) } ?? -1
            // A shortage of descriptors is temporary, so it is not cached.
            if new >= 0 || errno != EMFILE && errno != ENFILE { descriptors[file] = new }
            return new
        }
        return descriptor < 0 ? nil : descriptor
    }

    func closeAll() {
        descriptors.withLock { descriptors in
            for descriptor in descriptors.values where descriptor >= 0 { close(descriptor) }
            descriptors = [:]
        }
    }
}
