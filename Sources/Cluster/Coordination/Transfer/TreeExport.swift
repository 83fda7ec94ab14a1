/// Pages through the tree as it was at one zxid, and shows only what ordinary reads would show.
package struct TreeExport: Sendable {
    private static let pageBytes: Int = 256 << 10

    package private(set) var nextPage: Int32 = 0
    private var walk: TreeWalk
    private let access: AccessControl
    private let zxid: Int64
    private let requestBytesMax: Int

    package init(_ coordination: Coordination, zxid: Int64) {
        walk = TreeWalk(coordination.tree)
        access = coordination.access
        requestBytesMax = coordination.config.dataBytesMax
        self.zxid = zxid
    }

    package mutating func next(for identities: [Identity]) -> ExportPage {
        var page = ExportPage(number: nextPage, zxid: zxid, requestBytesMax: requestBytesMax)
        nextPage += 1
        var bytes = 0
        while bytes < Self.pageBytes {
            guard let (path, node) = walk.next() else {
                page.isLast = true
                break
            }
            let archived = ArchivedZnode(path, node)
            bytes += archived.sizeEstimate
            if path.isReserved {
                walk.skipChildren()
            } else if isVisible(archived.acl, to: identities) {
                page.nodes.append(archived)
            } else {
                page.denied.append(archived.redacted)
                walk.skipChildren()
            }
        }
        return page
    }

    /// As in `getACL`, password digests need ADMIN.
    private func isVisible(_ acl: ACL, to identities: [Identity]) -> Bool {
        access.permits(acl, .read, identities)
            && (access.permits(acl, .admin, identities) || AccessControl.redacted(acl) == acl)
    }
}
