package import Coordination
import Vocabulary

/// Which of the source's znodes the cluster lacks, has already, or has in another form.
package struct ImportPlan {
    private static let knownSchemes: Set<String> = ["world", "digest", "ip", "sasl", "x509"]
    /// The request header and the step's own fields.
    private static let requestOverhead: Int = 32

    package private(set) var additions: [ArchivedZnode] = []
    package private(set) var collisions: [(path: String, reason: String)] = []
    package private(set) var identicalCount: Int = 0
    /// Collisions, and the descendants of reserved, ephemeral and unreadable znodes.
    package private(set) var skippedCount: Int = 0
    package private(set) var warnings: [String] = []
    /// The existing ancestors of the additions.
    private var ancestors: [ArchivedZnode] = []
    private var skippedSubtrees: Set<ExactText> = []
    private var changesRoot: Bool = false
    private let raisesZxid: Bool
    private let nextZxid: Int64
    private let batchBytesMax: Int

    package init(_ source: ImportSource, into target: TargetTree) throws {
        nextZxid = source.nextZxid
        raisesZxid = target.zxid < nextZxid
        batchBytesMax = target.requestBytesMax - Self.requestOverhead
        for node in source.nodes { try classify(node, target[node.path]) }
        var needed: Set<ExactText> = ["/"]
        var unknownSchemes: Set<String> = []
        for node in additions {
            var parent = SourceTree.parent(of: node.path)
            while let path = parent, target[path.text] != nil, needed.insert(path).inserted {
                parent = SourceTree.parent(of: path.text)
            }
            for entry in node.acl where !Self.knownSchemes.contains(entry.identity.scheme) {
                unknownSchemes.insert(entry.identity.scheme)
            }
        }
        ancestors = source.nodes.filter { needed.contains($0.path.exact) }
        for node in [ancestors, additions].joined() { try checkLimits(node) }
        warnings += unknownSchemes.sorted().map {
            "ACL entries of the unsupported scheme '\($0)' match no client"
        }
    }

    package var changesNothing: Bool { additions.isEmpty && !raisesZxid && !changesRoot }
    package var publication: ImportStep {
        .publish(count: Int64(ancestors.count + additions.count), zxid: nextZxid)
    }

    /// The steps before `publication`.
    package func forEachStep(_ send: (ImportStep) throws -> Void) throws {
        try send(.begin)
        for (nodes, areExisting) in [(ancestors, true), (additions, false)] {
            var rest = nodes[...]
            while !rest.isEmpty {
                var bytes = 0
                let fitting = rest.prefix(ImportStep.nodesMax).prefix { node in
                    bytes += node.sizeEstimate
                    return bytes <= min(batchBytesMax, 1 << 20)
                }
                let batch = Array(rest.prefix(max(1, fitting.count)))
                try send(.stage(batch, areExisting: areExisting))
                rest = rest.dropFirst(batch.count)
            }
        }
    }

    private mutating func classify(
        _ node: ArchivedZnode, _ existing: (node: ArchivedZnode, isReadable: Bool)?
    ) throws {
        if !skippedSubtrees.isEmpty, let parent = SourceTree.parent(of: node.path),
            skippedSubtrees.contains(parent)
        {
            skippedSubtrees.insert(node.path.exact)
            skippedCount += 1
            return
        }
        guard let path = ZnodePath(node.path) else {
            throw ArchiveError(
                "\(node.path) is invalid or more than \(ZnodePath.depthMax) levels deep; delete it in ZooKeeper"
            )
        }
        if path.isReserved {
            skippedSubtrees.insert(node.path.exact)
            if path != .config { collide(node, "the brokers maintain this subtree") }
            return
        }
        guard let (old, isReadable) = existing else { return additions.append(node) }
        if path == .root { return try compareRoot(node, old, isReadable: isReadable) }
        if !isReadable || old.isEphemeral { skippedSubtrees.insert(node.path.exact) }
        if !isReadable { warnings.append("no permission to compare \(node.path) and its descendants") }
        if isReadable, path == .zookeeper || path == .quota {
            if node.acl != old.acl { warnings.append("\(node.path) keeps the cluster's ACL, which differs") }
        } else if old == (isReadable ? node : node.redacted) {
            identicalCount += 1
        } else {
            let isSameZnode = old.czxid == node.czxid && old.ctime == node.ctime
            collide(
                node, isSameZnode ? "the cluster has another version of this znode" : "the path is in use")
        }
    }

    /// Follows `StagedImport.Attachment.merged`.
    private mutating func compareRoot(_ node: ArchivedZnode, _ old: ArchivedZnode, isReadable: Bool) throws {
        guard isReadable else {
            throw ArchiveError("no permission to read /; pass credentials with --auth or --command-config")
        }
        let differs = node.version != 0 && node.data != old.data || node.aversion != 0 && node.acl != old.acl
        changesRoot = differs && old.version == 0 && old.aversion == 0
        if differs, !changesRoot { collide(node, "the root has other data or another ACL") }
    }

    private mutating func collide(_ node: ArchivedZnode, _ reason: String) {
        collisions.append((node.path, reason))
        skippedCount += 1
    }

    private func checkLimits(_ node: ArchivedZnode) throws {
        guard node.acl.count <= ArchivedZnode.aclEntriesMax else {
            throw ArchiveError(
                "the ACL of \(node.path) has more than \(ArchivedZnode.aclEntriesMax) entries; shorten it in ZooKeeper"
            )
        }
        guard node.sizeEstimate > batchBytesMax else { return }
        let size = ImportStep.stage([node], areExisting: false).encode().count
        guard size <= batchBytesMax else {
            throw ArchiveError(
                "\(node.path) is too large; set zookeeper.jute.maxbuffer to at least \(size + Self.requestOverhead) on all brokers"
            )
        }
    }
}
