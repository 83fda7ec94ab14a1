import Glibc

/// The bytes that a connection has received and not consumed. Between whole frames it holds no storage.
struct FrameBuffer {
    /// Larger frames and remainders are read here directly, instead of into the loop's shared buffer.
    static let sharedFrameMax: Int = 64 << 10
    static let sharedKeptMax: Int = 16 << 10

    private var storage: UnsafeMutableRawBufferPointer = .init(start: nil, count: 0)
    private(set) var count: Int = 0
    /// After a large frame the next header is read alone, so that its frame needs no copy.
    private(set) var expectsLarge: Bool = false

    var capacity: Int { storage.count }
    var bytes: UnsafeMutableRawBufferPointer { .init(rebasing: storage[..<count]) }

    static func isLarge(frameBytes: Int, keptCount: Int) -> Bool {
        frameBytes > sharedFrameMax || keptCount > sharedKeptMax
    }

    /// Where the rest of a large frame and the next length go.
    func freeSpace(frameBytes: Int, limit: Int) -> UnsafeMutableRawBufferPointer {
        .init(rebasing: storage[count..<min(storage.count, max(frameBytes, count) + 4, count + limit)])
    }

    mutating func received(_ byteCount: Int) { count += byteCount }

    mutating func predictNext(frameBytes: Int, keptCount: Int) {
        expectsLarge = frameBytes > Self.sharedFrameMax || keptCount < 4 && capacity > Self.sharedFrameMax
    }

    /// Replaces the contents with `rest`, which is not empty and may be part of them.
    /// - Returns: false if there is no memory.
    mutating func keep(_ rest: UnsafeMutableRawBufferPointer, frameBytes: Int, pool: inout BufferPool) -> Bool
    {
        let isLarge = Self.isLarge(frameBytes: frameBytes, keptCount: rest.count)
        let needed = max(isLarge ? frameBytes : 0, rest.count) + 4
        let isWasteful = capacity > Self.sharedFrameMax && needed <= Self.sharedFrameMax
        if capacity < needed || isWasteful {
            guard let replacement = pool.take(needed) else { return false }
            replacement.copyMemory(from: UnsafeRawBufferPointer(rest))
            release(to: &pool)
            storage = replacement
        } else if rest.baseAddress != storage.baseAddress {
            memmove(storage.baseAddress!, rest.baseAddress!, rest.count)
        }
        count = rest.count
        return true
    }

    mutating func release(to pool: inout BufferPool) {
        if capacity > 0 { pool.give(storage) }
        (storage, count) = (.init(start: nil, count: 0), 0)
    }
}
