import Metadata
import Records
import Vocabulary

/// Divides a segment's blocks into small runs of whole batches, so that a read need not download a whole block.
struct ChunkTable: Sendable {
    struct Chunk: Sendable {
        let end: Offset
        /// Where it ends in the object.
        let limit: Int32
        /// The CRC-32C from the start of its block to its end. Two of them verify any run of chunks.
        let checksum: UInt32
    }

    private(set) var chunks: [Chunk] = []

    init() {}

    /// - Parameter bytes: the next batches of the object.
    /// - Returns: the checksum of the block so far.
    mutating func add(_ bytes: RawSpan, end: Offset, after checksum: UInt32) -> UInt32 {
        let next = crc32c(bytes, seed: checksum)
        chunks.append(
            Chunk(end: end, limit: (chunks.last?.limit ?? 0) + Int32(bytes.byteCount), checksum: next))
        return next
    }

    /// The parts of a block that hold `offset`: its half, its quarter and so on, down to one chunk. All readers get
    /// the same parts, and so can share them in the cache.
    /// - Returns: for each, whether `offset` is in its first half.
    func parts(of block: Extent.Block, holding offset: Offset) -> [(
        range: ObjectRange, seed: UInt32, isEarly: Bool
    )] {
        let first = chunks.partitionPoint { $0.limit > block.range.position }
        var run = first..<chunks.partitionPoint { Int($0.limit) > block.range.bytes.upperBound }
        let target = chunks.partitionPoint { $0.end > offset }
        var parts: [(range: ObjectRange, seed: UInt32, isEarly: Bool)] = []
        while run.contains(target) {
            let before = run.lowerBound == first ? nil : chunks[run.lowerBound - 1]
            let (position, last) = (Int(before?.limit ?? block.range.position), chunks[run.upperBound - 1])
            let middle = run.lowerBound + (run.count + 1) / 2
            let range = ObjectRange(
                position: position, byteCount: Int(last.limit) - position, checksum: last.checksum)
            parts.append((range, before?.checksum ?? 0, target < middle))
            if run.count == 1 { break }
            run = target < middle ? run.lowerBound..<middle : middle..<run.upperBound
        }
        return parts
    }

    func encode() -> [UInt8] {
        var (out, previous) = (FieldWriter(), Chunk(end: 0, limit: 0, checksum: 0))
        out.putVersion()
        out.put(chunks) { out, chunk in
            out.put(zigzag: chunk.end - previous.end)
            out.put(zigzag: chunk.limit - previous.limit)
            out.put(chunk.checksum)
            previous = chunk
        }
        return out.bytes
    }

    init(from input: inout FieldReader) throws(FieldError) {
        try input.version()
        var previous = Chunk(end: 0, limit: 0, checksum: 0)
        chunks = try input.array { input throws(FieldError) in
            previous = try Chunk(
                end: Offset(previous.end.value &+ input.zigzag64()),
                limit: previous.limit &+ input.zigzag32(),
                checksum: input.integer(UInt32.self))
            return previous
        }
    }
}
