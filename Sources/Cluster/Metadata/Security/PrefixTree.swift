import Vocabulary

/// The prefixed ACLs of one resource type, in a radix tree over UTF-8 bytes.
///
/// A look-up reads each byte of the name at most once, however many prefixes exist. Nodes are immutable, so a
/// change copies one path and shares the rest with older images.
final class PrefixTree: Sendable {
    /// The bytes between the parent and this node. Empty only in the root.
    private let label: [UInt8]
    private let acls: PatternACLs
    /// The first byte of each child's label.
    private let firstBytes: [UInt8]
    private let children: [PrefixTree]

    init(label: [UInt8] = [], acls: PatternACLs = PatternACLs(), children: [PrefixTree] = []) {
        self.label = label
        self.acls = acls
        self.children = children
        firstBytes = children.map { $0.label[0] }
    }

    var patterns: [PatternACLs] { [acls] + children.flatMap(\.patterns) }

    func apply(prefixesOf name: ExactText, to search: inout ACLSearch) {
        visit(prefixesOf: name) { $0.apply(to: &search) }
    }

    /// Visits the ACLs of every prefix of `name`, the name itself included.
    func visit(prefixesOf name: ExactText, _ body: (PatternACLs) -> Void) {
        body(acls)
        if children.isEmpty { return }
        let bytes = name.text.utf8Span.span
        var node = self
        var position = 0
        while position < bytes.count, let index = node.firstBytes.firstIndex(of: bytes[position]) {
            node = node.children[index]
            guard node.label.count <= bytes.count - position else { return }
            for byte in node.label {
                if bytes[position] != byte { return }
                position += 1
            }
            body(node.acls)
        }
    }

    /// - Parameter path: the part of the binding's name that follows this node's label.
    func setting(_ binding: ACLBinding, isPresent: Bool, at path: ArraySlice<UInt8>) -> PrefixTree {
        guard let first = path.first else {
            var acls = acls
            acls.set(binding, isPresent: isPresent)
            return PrefixTree(label: label, acls: acls, children: children)
        }
        var children = children
        var child =
            firstBytes.firstIndex(of: first).map { children.remove(at: $0) } ?? PrefixTree(label: Array(path))
        let shared = zip(child.label, path).prefix { $0 == $1 }.count
        if shared < child.label.count {
            let lower = child.relabeled(Array(child.label[shared...]))
            child = PrefixTree(label: Array(child.label[..<shared]), children: [lower])
        }
        child = child.setting(binding, isPresent: isPresent, at: path.dropFirst(shared))
        if !child.acls.isEmpty || child.children.count > 1 {
            children.append(child)
        } else if let only = child.children.first {
            children.append(only.relabeled(child.label + only.label))
        }
        return PrefixTree(label: label, acls: acls, children: children)
    }

    private func relabeled(_ label: [UInt8]) -> PrefixTree {
        PrefixTree(label: label, acls: acls, children: children)
    }
}
