import Vocabulary

// Deciding the steps of an import.
extension Coordination {
    /// `zxidShift` once everything decided is replayed.
    package var decidedZxidShift: Int64 {
        zxidShift + (pendingImport.map { $0.step.raising($0.zxid) - $0.zxid } ?? 0)
    }

    /// Decisions that follow a `publish` must see its znodes, which are too many for the overlay.
    func nodeBeingPublished(_ path: ZnodePath) -> ZnodeBox? {
        guard case .publish? = pendingImport?.step, let staged, !staged.isExisting(path) else { return nil }
        return staged.tree?.find(path)
    }

    /// - Throws: `throttledOp` until the previous step is replayed, `badVersion` if the session has no import.
    mutating func decideImport(_ step: ImportStep, by caller: Caller, zxid: Int64) throws(CoordinationError)
        -> CoordinationDecision
    {
        try checkSession(of: caller)
        guard pendingImport == nil else { throw .throttledOp }
        guard step == .begin || staged?.session == caller.session else { throw .badVersion }
        try access.check(try decided(.root).head.acl, .admin, caller.identities)
        switch step {
        case .begin: break
        case .stage(let nodes, _):
            guard nodes.count <= ImportStep.nodesMax else { throw .badArguments }
            for node in nodes {
                guard node.data?.count ?? 0 <= config.dataBytesMax else { throw .badArguments }
                guard node.acl.count <= AccessControl.entriesMax else { throw .invalidACL }
            }
        case .publish(let count, let lowest):
            guard let staged, staged.tree?.count == Int(count), staged.highestZxid < lowest,
                lowest <= ImportStep.zxidMax
            else { throw .badArguments }
            let points = staged.attachments
            for point in points { try check(point, by: caller) }
            for point in points {
                let parent = try decided(point.path)
                let (head, data) = point.merged(
                    into: parent.head, data: parent.data, zxid: step.raising(zxid))
                let children = parent.childCount + point.subtrees.count
                overlay.set(
                    point.path, Overlay.Node(zxid: zxid, head: head, childCount: children, data: data))
            }
        }
        return .commit(.importStep(step, session: caller.session), .written(.checked))
    }

    private func check(_ point: StagedImport.Attachment, by caller: Caller) throws(CoordinationError) {
        let parent = try decided(point.path)
        try access.check(parent.head.acl, .admin, caller.identities)
        guard parent.head.owner.session == nil else { throw .noChildrenForEphemerals }
        for (name, _) in point.subtrees {
            // An uncommitted deletion counts too: its overlay entry would hide the imported znode.
            let path = point.path.appending(name)
            guard overlay.node(path) == nil, tree.find(path) == nil else { throw .nodeExists }
        }
    }
}
