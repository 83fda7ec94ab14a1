import Ports
import Records
package import Vocabulary

// What reads the records themselves, and waits for the disk.
extension LogReader {
    /// Whole batches from the one that holds `from` on, about `maxBytes`; none at the log's end.
    package func batches(from: Offset, maxBytes: Int) throws(LogError) -> [UInt8] {
        guard let slice = try read(from: from, maxBytes: maxBytes, bound: endOffset, minOneBatch: true) else { return [] }
        do throws(DiskError) { return try slice.readBytes(from: disk) } catch { throw .disk(error) }
    }

    /// Batches below `bound`, in one segment.
    package func segmentBatches(from: Offset, maxBytes: Int, bound: Offset) throws(LogError) -> (bytes: [UInt8], endsSegment: Bool) {
        guard let slice = try read(from: from, maxBytes: maxBytes, bound: bound, minOneBatch: true) else { return ([], true) }
        let bytes: [UInt8]
        do throws(DiskError) { bytes = try slice.readBytes(from: disk) } catch { throw .disk(error) }
        guard bytes.count == slice.byteCount else { throw .stale }
        return (bytes, !slice.isCut)
    }

    package func exactByteCount(from: Offset, bound: Offset) throws(LogError) -> Int64 {
        var (next, count) = (from, Int64(0))
        while let slice = try read(from: next, maxBytes: 1 << 40, bound: bound, minOneBatch: true) {
            guard let end = slice.nextOffset, end > next else { throw .stale }
            (next, count) = (end, count + Int64(slice.byteCount))
        }
        return count
    }

    /// The same as a consumer sees them: below `bound`, and with their aborted transactions if `tellsAborted`.
    package func consumerBatches(from: Offset, maxBytes: Int, bound: Offset, tellsAborted: Bool) throws(LogError) -> (
        bytes: [UInt8], aborted: [AbortedTransaction]
    ) {
        let slice: LogSlice? =
            switch try locate(from: from, maxBytes: maxBytes, bound: bound, minOneBatch: true, tellsAborted: tellsAborted, skipsUnreadable: true) {
            case .nothing: nil
            case .slice(let slice): slice
            case .lookUp(let lookUp): try lookUp.run(mayWait: true)
            }
        guard let slice else { return ([], []) }
        do throws(DiskError) { return (try slice.readBytes(from: disk), slice.aborted) } catch {
            throw .disk(error)
        }
    }

    package enum Soundness: Sendable {
        /// Up to there all checksums hold.
        case sound(upTo: Offset, byteCount: Int)
        /// - segmentEnd: where the next segment begins.
        case damaged(LogRepair.Damage, segmentEnd: Offset)
        /// The file does not match the abort marker before `end`.
        case corruptAbortedIndex(path: String, end: Offset)
    }

    /// Looks whether the checksums hold of about `maxBytes` from `start` on; the records from `bound` on are left alone.
    ///
    /// - Throws: `stale` when the log was cut meanwhile.
    package func check(from start: Offset, upTo bound: Offset, maxBytes: Int, checksEpochs: Bool = true, _ aborts: inout AbortedIndexCheck) throws(LogError) -> Soundness {
        let cuts = beginning.cuts
        guard start < bound, let segment = try segment(endingBehind: start, cuts: cuts) else { return .sound(upTo: bound, byteCount: 0) }
        aborts.restartIfTruncated(cuts)
        let found: Soundness
        do throws(DiskError) {
            var search = SegmentSearch(segment, disk: disk)
            switch try search.batch(at: start) {
            case .nothing: found = .sound(upTo: min(segment.endOffset, bound), byteCount: 0)
            case .damaged:
                // It may lie before: only what is read from the beginning tells which offset is due there.
                let first = BatchPlace(position: 0, baseOffset: segment.baseOffset.value, size: 0)
                found = try check(segment, from: first, upTo: bound, maxBytes: .max, checksEpochs, &aborts)
            case .batch(let place): found = try check(segment, from: place, upTo: bound, maxBytes: maxBytes, checksEpochs, &aborts)
            }
        } catch {
            throw .disk(error)
        }
        if case .sound = found { return found }
        // What was cut while it was read was no damage.
        if !holds(segment, cuts: cuts) { throw .stale }
        return found
    }

    private func check(
        _ segment: SegmentView, from place: BatchPlace, upTo bound: Offset, maxBytes: Int, _ checksEpochs: Bool, _ aborts: inout AbortedIndexCheck
    ) throws(DiskError) -> Soundness {
        var scanner = BatchScanner(disk: disk, file: segment.file, end: segment.size, chunk: min(maxBytes, 1 << 20))
        let (epochs, logStart) = (history, startOffset)
        var (at, next) = (place.position, Offset(place.baseOffset))
        // The checksum covers neither offset nor epoch. Compaction leaves gaps; an offset that is too high for what follows has rotted.
        var doubt: (position: Int64, offset: Offset)?
        func damaged() -> Soundness {
            let found = doubt ?? (at, next)
            return .damaged(LogRepair.Damage(path: segment.path, position: found.position, offset: found.offset), segmentEnd: segment.endOffset)
        }
        while at - place.position < Int64(maxBytes) || doubt != nil, next < bound || doubt != nil {
            switch try scanner.checkedHeader(at: at) {
            case .batch(let header):
                let base = Offset(header.baseOffset)
                guard base >= next, Offset(header.nextOffset) <= segment.endOffset,
                    !checksEpochs || header.partitionLeaderEpoch == epochs.epoch(at: base)?.value ?? header.partitionLeaderEpoch
                else { return damaged() }
                let control = header.isControl ? try scanner.bytes(at: at, count: header.sizeInBytes) : nil
                guard try aborts.matches(header, control.flatMap { TransactionMarker($0.bytes, header) }, in: segment, logStart: logStart, disk) else {
                    return .corruptAbortedIndex(path: LogPaths.file(segment.directory, segment.baseOffset, ".txnindex"), end: Offset(header.nextOffset))
                }
                doubt = base > next ? (at, next) : nil
                at += Int64(header.sizeInBytes)
                next = Offset(header.nextOffset)
            case .end: return .sound(upTo: segment.endOffset, byteCount: Int(at - place.position))
            case .damaged: return damaged()
            }
        }
        return .sound(upTo: next, byteCount: Int(at - place.position))
    }
}
