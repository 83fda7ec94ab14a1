/// Appends an uncompressed batch that has only some of another batch's records. Like a compacted batch, it keeps
/// that batch's offset range and base timestamp, so the records need no re-encoding.
/// - Parameter records: positions in `payload`, in order.
package func appendExcerpt(
    of header: BatchHeader, records: [Range<Int>], in payload: [UInt8], to output: inout [UInt8]
) {
    let start = output.count
    output.append(contentsOf: repeatElement(0, count: BatchHeader.byteCount))
    for range in records { output.append(contentsOf: payload[range]) }
    var excerpt = header
    excerpt.attributes &= ~7
    excerpt.recordCount = Int32(records.count)
    output.withUnsafeMutableBytes { excerpt.seal(UnsafeMutableRawBufferPointer(rebasing: $0[start...])) }
}
