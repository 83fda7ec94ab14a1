package import Coordination
import Vocabulary

/// What the cluster holds before an import, from an export.
package struct TargetTree {
    private var nodes: [ExactText: (node: ArchivedZnode, isReadable: Bool)] = [:]
    private(set) var zxid: Int64 = 0
    private(set) var requestBytesMax: Int = 0

    package init() {}

    package mutating func add(_ page: ExportPage) {
        (zxid, requestBytesMax) = (page.zxid, page.requestBytesMax)
        for node in page.nodes { nodes[node.path.exact] = (node, true) }
        for node in page.denied { nodes[node.path.exact] = (node, false) }
    }

    subscript(path: String) -> (node: ArchivedZnode, isReadable: Bool)? { nodes[path.exact] }
}
