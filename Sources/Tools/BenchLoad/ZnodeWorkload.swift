/// One of the requests that a znode bench measures.
package enum ZnodeOperation: Int, CaseIterable, Sendable {
    case create, set, get

    package var name: String { "\(self)" }
}

/// What a znode bench does: one kind of request, or gets and sets mixed.
package enum ZnodeWorkload: Sendable {
    case only(ZnodeOperation)
    /// That share of the requests are gets, the rest sets.
    case mix(gets: Double)

    /// Whether nodes must be there before it begins.
    var needsNodes: Bool { if case .only(.create) = self { false } else { true } }
}

/// What every client of a znode bench does.
package struct ZnodePlan {
    let workload: ZnodeWorkload
    /// The node under which each client has one of its own.
    let root: String
    package var data: [UInt8] = []
    /// Requests in flight of each client.
    package var inFlightMax = 1
    /// Nodes of each client that are read and written.
    package var nodes = 1
    package var keepsNodes = false

    package init(workload: ZnodeWorkload, root: String) {
        self.workload = workload
        self.root = root
    }
}
