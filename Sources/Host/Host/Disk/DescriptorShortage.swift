import Glibc
import Ports

/// Retries a call that failed with EMFILE or ENFILE.
enum DescriptorShortage {
    private static let pauseMicroseconds: UInt32 = 20_000
    /// One second in all. An event loop may be the caller, and it must return to closing connections.
    static let pausesMax = 50

    /// - Parameter call: returns a descriptor for the path, or -1 and sets `errno`.
    static func open(_ path: String, freeDescriptor: () -> Bool, by call: (String) -> Int32) throws(DiskError)
        -> Int32
    {
        try retry(freeDescriptor: freeDescriptor) { () throws(DiskError) in
            while true {
                let descriptor = call(path)
                if descriptor >= 0 { return descriptor }
                if errno != EINTR { throw PosixDisk.error("open", path) }
            }
        }
    }

    /// - Parameter freeDescriptor: closes a cached descriptor; false if there is none to close.
    static func retry<Value>(
        freeDescriptor: () -> Bool, pause: () -> Void = { usleep(pauseMicroseconds) },
        _ call: () throws(DiskError) -> Value
    ) throws(DiskError) -> Value {
        var pauses = 0
        while true {
            do { return try call() } catch {
                guard error.reason == .tooManyOpenFiles, pauses < pausesMax else { throw error }
            }
            // Retry at once, before another thread takes the descriptor.
            if freeDescriptor() {
                do { return try call() } catch {
                    guard error.reason == .tooManyOpenFiles else { throw error }
                }
            }
            pause()
            pauses += 1
        }
    }
}
