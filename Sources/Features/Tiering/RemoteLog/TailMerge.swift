import CommitLog
import Metadata
import Vocabulary

/// Splits a manifest into its packed tail and the rest, so that the tail can be uploaded again as one segment.
struct TailMerge {
    /// Without the tail.
    private(set) var manifest: RemoteManifest
    /// The first offset of the tail that is not deleted.
    let start: Offset
    /// Of its batches. Nil if `start` is inside a segment.
    private(set) var byteCount: Int64?
    /// By the markers in the tail.
    private(set) var aborted: [(transaction: AbortedTransaction, marker: Offset)] = []

    /// Reads only those of the tail's pages that have aborted transactions or the log start.
    init(_ index: RemoteIndex, _ tail: Packing.Tail, logStart: Offset) throws(RemoteError) {
        let start: Offset = max(tail.start, logStart)
        (self.start, manifest) = (start, try index.root())
        manifest.pages.removeAll { $0.end > tail.start || $0.end <= logStart }
        manifest.segments = []
        if let page = manifest.pages.last, index.pointer.isBased(on: page.name) {
            manifest.segments = try index.segments(of: page)
            manifest.pages.removeLast()
        }
        var (bytes, deletedEnd): (Int64, Offset) = (
            tail.byteCount, max(tail.start, index.pointer.packing?.firstStart ?? 0)
        )
        let root: RemoteManifest = try index.root()
        var deleted: [Extent] = root.pages + root.segments
        if let page = root.pages.first(where: { $0.end > start }), start > tail.start {
            deleted += try index.segments(of: page)
        }
        for extent in deleted where extent.end > tail.start && extent.end <= start {
            (bytes, deletedEnd) = (bytes - extent.byteCount, max(deletedEnd, extent.end))
        }
        byteCount = deletedEnd == start ? bytes : nil
        var items: [RemoteItem] = []
        try index.forEachSegment(after: start, where: \.hasAborted) { segment in
            items.append(index.item(segment.name, .aborted, segment.index))
            return true
        }
        index.objects.readAhead += items.filter { !index.objects.has($0) }
        for item in items { aborted += try index.objects.get(item).aborted.filter { $0.marker >= start } }
    }
}
