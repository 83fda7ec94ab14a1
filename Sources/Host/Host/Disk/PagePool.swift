import Platform
import Ports

/// Moves ranges of files between the page cache and the disk, off the loops. It reads cold ranges, so that a lagging
/// consumer stalls no other, and starts the writeback of new ones, so that a later fsync has little to do.
typealias PagePool = ThreadPool<PageRequest>

struct PageRequest: Sendable {
    enum Direction { case read, write }

    var direction: Direction = .read
    let disk: PosixDisk
    let file: FileID
    let position: Int64
    let count: Int
    var done: @Sendable () -> Void = {}
}

extension PagePool {
    /// Each connection requests one range at a time, and appends one per 32 KiB at most: that bounds the queue.
    convenience init(_ name: String) {
        self.init(name, threadsMax: 8, limit: .byCallers) { worker in
            let scratch = UnsafeMutableRawBufferPointer.allocate(byteCount: 256 << 10, alignment: 4096)
            defer { scratch.deallocate() }
            while let job = worker.next() {
                switch job.direction {
                case .read: job.disk.warm(job.file, at: job.position, count: job.count, scratch: scratch)
                case .write: job.disk.startWriteBack(job.file, at: job.position, count: job.count)
                }
                job.done()
            }
        }
    }
}
