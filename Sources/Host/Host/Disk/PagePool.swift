import Platform
package import Ports
import Vocabulary

/// Moves ranges of files between the page cache and the disk, off the loops. Cold ones are read, so that a consumer far behind stalls
/// nobody; new ones begin to be written, so that a later sync has little to do.
///
/// Each connection asks for one range at a time, and appends for one in half a MiB: that bounds the queue.
package final class PagePool: Sendable {
    package enum Direction: Sendable { case read, write }

    package struct Request: Sendable {
        let direction: Direction
        let disk: PosixDisk
        let file: FileID
        let position: Int64
        let count: Int
        let done: @Sendable () -> Void

        package init(
            _ direction: Direction = .read, disk: PosixDisk, file: FileID, position: Int64, count: Int,
            done: @escaping @Sendable () -> Void = {}
        ) {
            self.direction = direction
            self.disk = disk
            self.file = file
            self.position = position
            self.count = count
            self.done = done
        }
    }

    private struct State {
        var queue: [Request] = []
        var head = 0
        var idle = 0
        var threads: [HostThread] = []
        var isStopping = false
    }

    private let threadsMax: Int
    private let state = Monitor(State())

    package init(threadsMax: Int = 8) { self.threadsMax = threadsMax }

    package func move(_ request: Request) {
        state.withLock { state in
            state.queue.append(request)
            if state.idle < state.queue.count - state.head, state.threads.count < threadsMax,
                !state.isStopping
            {
                addThread(&state)
            }
        }
        state.wakeOne()
    }

    /// Threads start on demand. One that is started early cannot be refused when it is needed.
    func startFirstThread() { state.withLock { addThread(&$0) } }

    private func addThread(_ state: inout State) {
        state.threads.append(HostThread("pages-\(state.threads.count)") { [self] in run() })
    }

    /// Drops what is queued and ends the threads.
    /// - Returns: false when one still runs then.
    func stop(by deadline: Instant) -> Bool {
        let threads = state.withLock { state in
            state.isStopping = true
            state.queue.removeAll()
            state.head = 0
            return state.threads
        }
        state.wakeAll()
        return threads.allSatisfy { $0.join(by: deadline) }
    }

    private func run() {
        let scratch = UnsafeMutableRawBufferPointer.allocate(byteCount: 256 << 10, alignment: 4096)
        defer { scratch.deallocate() }
        state.withLock { $0.idle += 1 }
        while true {
            let request = state.wait { state -> Request?? in
                if state.isStopping { return .some(nil) }
                guard state.head < state.queue.count else { return nil }
                let request = state.queue[state.head]
                state.head += 1
                if state.head == state.queue.count {
                    state.queue.removeAll(keepingCapacity: true)
                    state.head = 0
                }
                state.idle -= 1
                return .some(request)
            }
            guard let request else { return }
            switch request.direction {
            case .read: request.disk.warm(request.file, at: request.position, count: request.count, scratch: scratch)
            case .write: request.disk.startWriteBack(request.file, at: request.position, count: request.count)
            }
            request.done()
            state.withLock { $0.idle += 1 }
        }
    }
}
