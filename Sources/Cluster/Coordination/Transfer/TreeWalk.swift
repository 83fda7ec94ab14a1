import HashTreeCollections
import Vocabulary

/// Visits a copy of a tree, each znode before its children. Siblings come in hash order.
struct TreeWalk: Sendable {
    private var root: Znode?
    private var open: [(path: ZnodePath, children: TreeDictionary<ExactText, ZnodeBox>.Iterator)] = []

    init(_ tree: ZnodeTree) { root = tree.root.node }

    mutating func next() -> (ZnodePath, Znode)? {
        if let root = root.take() { return enter(.root, root) }
        while let last = open.indices.last {
            if let (name, box) = open[last].children.next() {
                return enter(open[last].path.appending(name), box.node)
            }
            open.removeLast()
        }
        return nil
    }

    /// Leaves out the descendants of the znode that `next` has just returned.
    mutating func skipChildren() { open.removeLast() }

    private mutating func enter(_ path: ZnodePath, _ node: Znode) -> (ZnodePath, Znode) {
        open.append((path, node.children.makeIterator()))
        return (path, node)
    }
}
