package import Metadata
import Vocabulary

/// Visits every object that a manifest refers to, with one page in memory at a time.
package struct ManifestWalk {
    private var pages: ArraySlice<Extent>?

    private let includesPacks: Bool

    /// - Parameter includesPacks: without it, the tail is not even read.
    package init(includesPacks: Bool = true) { self.includesPacks = includesPacks }

    /// After `pending`, the next call continues where this one stopped.
    /// - Parameter other: the pages that it shares with this manifest are left out, with their segments.
    package mutating func run(
        _ index: RemoteIndex, except other: RemoteIndex? = nil,
        _ body: (ObjectName, BucketLayout.Kind) -> Void
    ) throws(RemoteError) {
        func visit(_ name: ObjectName, _ kind: BucketLayout.Kind) {
            if includesPacks || name.pack == nil { body(name, kind) }
        }
        func visitAll(_ segments: [Extent]) {
            for segment in segments {
                if !segment.blocks.isEmpty { visit(segment.name, .log) }
                if segment.hasAborted { visit(segment.name, .aborted) }
            }
        }
        if pages == nil {
            let (root, others) = try (index.root(), other?.root().pages ?? [])
            let shared = Dictionary(others.map { ($0.name, $0.segmentCount) }) { $1 }
            let end: Offset = (includesPacks ? nil : index.pointer.tail?.start) ?? Offset(.max)
            pages = root.pages.filter { shared[$0.name] != $0.segmentCount && $0.end <= end }[...]
            visit(index.pointer.name, .manifest)
            visitAll(root.segments)
        }
        while let page = pages?.first {
            index.objects.readAhead = pages!.prefix(8).map(index.item(of:))
            visitAll(try index.segments(of: page))
            visit(page.name, index.pointer.isBased(on: page.name) ? .manifest : .page)
            pages?.removeFirst()
            index.objects.unpinAll()
        }
    }
}
