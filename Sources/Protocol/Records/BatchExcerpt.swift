/// Appends an uncompressed batch that has only some of another batch's records. Like a compacted batch, it keeps
/// that batch's offset range and base timestamp, so the records need no re-encoding.
/// - Parameter records: the position of each record in `payload`, in order.
package func appendExcerpt(
    of header: BatchHeader, records: [Range<Int>], in payload: [UInt8], to output: inout [UInt8]
) {
    let start = output.count
    output.append(contentsOf: repeatElement(0, count: BatchHeader.byteCount))
    // Adjacent records are copied together.
    var run = 0..<0
    for range in records {
        if range.lowerBound == run.upperBound {
            run = run.lowerBound..<range.upperBound
        } else {
            output.append(contentsOf: payload[run])
            run = range
        }
    }
    output.append(contentsOf: payload[run])
    var excerpt = header
    excerpt.attributes &= ~7
    excerpt.recordCount = Int32(records.count)
    output.withUnsafeMutableBytes { excerpt.seal(UnsafeMutableRawBufferPointer(rebasing: $0[start...])) }
}
