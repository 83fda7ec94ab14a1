import ClientRuntime
import ClientSockets
import CommandSupport
import Glibc

/// Data that storage can neither compress nor deduplicate, aligned for O_DIRECT.
final class RandomBlocks {
    private static let blockBytes: Int = 4096

    private let memory: UnsafeMutableRawPointer
    private let capacity: Int
    private var position: Int = 0

    /// - Parameter bytes: a multiple of 4 KiB.
    init(bytes: Int) throws {
        capacity = bytes
        memory = .allocate(byteCount: bytes, alignment: Self.blockBytes)
        memory.bindMemory(to: UInt64.self, capacity: bytes / 8)
        guard let source = fopen("/dev/urandom", "re") else {
            throw SystemError("cannot open /dev/urandom: \(describe(errno))")
        }
        defer { fclose(source) }
        guard fread(memory, 1, bytes, source) == bytes else {
            throw SystemError("cannot read /dev/urandom: \(describe(errno))")
        }
    }

    deinit { memory.deallocate() }

    /// - Parameter count: a multiple of 4 KiB, at most the capacity.
    func write(_ count: Int, to file: ScratchFile, at filePosition: Int) throws {
        if position + count > capacity { position = 0 }
        let start = memory + position
        position += count
        // Changing one word makes each block unique, and costs far less than new random bytes.
        let words = start.assumingMemoryBound(to: UInt64.self)
        var offset = 0
        while offset < count {
            words[offset / 8] &+= 1
            offset += Self.blockBytes
        }
        try file.write(UnsafeRawBufferPointer(start: start, count: count), at: filePosition)
    }
}
