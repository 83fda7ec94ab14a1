import SchemaModel
import Vocabulary

/// Turns documents into nodes, and links their references.
///
/// A mistake makes only its own node unusable. A new schema is refused if its root leads to such a node, so
/// that, as in Confluent, mistakes in unused definitions are tolerated.
final class Compiler {
    static let nodesMax: Int = 200_000

    private struct Reference {
        let keyword: Keyword
        let text: String
        let holder: Value.Object
        let node: NodeID
        let scope: Scope
    }

    private var nodes: [Node] = [Node(), Node(rules: [.never])]
    private var children: [[NodeID]] = [[], []]
    private var compiled: [ObjectIdentifier: NodeID] = [:]
    private var mistakes: [NodeID: String] = [:]
    private var unlinked: [Reference] = []
    private var index: ResourceIndex = ResourceIndex()
    private var patterns: PatternTable = PatternTable()
    private var dynamicAnchors: [Anchor: NodeID] = [:]
    private var targets: [ObjectIdentifier: Value] = [:]

    func program(text: String, imports: [SchemaImport], isNew: Bool) throws(InvalidSchema) -> Program {
        let document = try DocumentReader.read(schema: text, called: "the schema")
        let scope = index.addDocument(document, name: "", draft: .v7)
        guard let root = compile(document, in: scope) else {
            throw InvalidSchema("A JSON schema must be an object or a boolean.")
        }
        for other in imports where nodes.count <= Self.nodesMax {
            let value = try DocumentReader.read(
                schema: other.text, called: "the reference \(other.name.excerpt)")
            compile(value, in: index.addDocument(value, name: other.name, draft: scope.draft))
        }
        while let reference = unlinked.popLast() { link(reference) }
        if nodes.count > Self.nodesMax {
            throw InvalidSchema("The schema has more than \(Self.nodesMax) subschemas.")
        }
        if index.isOverLimit { throw InvalidSchema("The URIs of $id and $ref are too long in total.") }
        if isNew, let mistake = firstMistake(from: root) {
            throw InvalidSchema("Invalid JSON schema: \(mistake).")
        }
        for (node, mistake) in mistakes {
            nodes[node].rules = [.unusable(reason: "invalid schema: \(mistake)")]
        }
        return Program(
            document: document, draft: scope.draft, root: root, nodes: nodes, dynamicAnchors: dynamicAnchors,
            patterns: patterns, targets: targets)
    }

    /// Nil if the value is not a schema.
    func subschema(_ value: Value, of parent: NodeID, in scope: Scope) -> NodeID? {
        guard let child = compile(value, in: scope) else { return nil }
        children[parent].append(child)
        return child
    }

    func add(_ node: Node) -> NodeID {
        nodes.append(node)
        children.append([])
        return nodes.count - 1
    }

    func pattern(_ source: String) -> Pattern { patterns.add(source) }

    func report(_ mistake: @autoclosure () -> String, in node: NodeID) {
        if mistakes[node] == nil { mistakes[node] = mistake() }
    }

    @discardableResult
    private func compile(_ value: Value, in outer: Scope) -> NodeID? {
        guard let object = value.object else { return value.bool.map { $0 ? Node.anything : Node.nothing } }
        if object.members.isEmpty || nodes.count > Self.nodesMax { return Node.anything }
        if let known = compiled[object.id] { return known }
        let node = add(Node())
        compiled[object.id] = node

        var (keywords, scope) = (outer.draft.keywords(of: object), outer)
        var ignoresSiblings: Bool { scope.draft <= .v7 && keywords[.ref] != nil }
        if let id = (keywords[.id] ?? keywords[.legacyID])?.string,
            !ignoresSiblings || index.isRoot(object, of: outer)
        {
            scope = index.identify(object, as: id, in: outer)
            if scope.draft != outer.draft { keywords = scope.draft.keywords(of: object) }
        }
        nodes[node].resource = scope.resource
        if !ignoresSiblings {
            nodes[node] = RuleReader(compiler: self, keywords: keywords, node: node, scope: scope).read()
        }
        readCore(keywords, of: object, node: node, in: scope)
        return node
    }

    /// Handles the keywords that name schemas or refer to them.
    private func readCore(_ keywords: Keywords, of object: Value.Object, node: NodeID, in scope: Scope) {
        for (keyword, value) in keywords.entries {
            switch (keyword, value) {
            case (.defs, _), (.definitions, _):
                for member in value.members { compile(member.value, in: scope) }
            case (.then, _), (.else, _), (.additionalItems, _): compile(value, in: scope)
            case (.anchor, .string(let name)): index.addAnchor(name, to: object, in: scope)
            case (.dynamicAnchor, .string(let name)):
                index.addAnchor(name, to: object, in: scope)
                dynamicAnchors[Anchor(resource: scope.resource, name: name.exact)] = node
            case (.recursiveAnchor, .bool(true)) where index.isRoot(object, of: scope):
                dynamicAnchors[Anchor(resource: scope.resource, name: "")] = node
            case (.ref, .string(let text)), (.dynamicRef, .string(let text)),
                (.recursiveRef, .string(let text)):
                unlinked.append(
                    Reference(keyword: keyword, text: text, holder: object, node: node, scope: scope))
            case (.ref, _), (.dynamicRef, _), (.recursiveRef, _):
                report("\(keyword.name) must be a string", in: node)
            default: break
            }
        }
    }

    private func link(_ reference: Reference) {
        let (node, text) = (reference.node, reference.text)
        guard let (value, scope) = index.find(text, from: reference.scope),
            let target = subschema(value, of: node, in: scope)
        else {
            guard Draft(uri: text) != nil else {
                return report(
                    "\(reference.keyword.name) \"\(text.excerpt)\" is not in the schema or its references",
                    in: node)
            }
            let reason = "the meta-schema \(text.excerpt) is not built in; add it to the schema's references"
            return nodes[node].rules.append(.unusable(reason: reason))
        }
        if reference.keyword == .ref {
            targets[reference.holder.id] = value
            return nodes[node].rules.append(.reference(target))
        }
        if targets[reference.holder.id] == nil { targets[reference.holder.id] = value }
        let name = URI.fragment(of: text).exact
        let isDynamic = dynamicAnchors[Anchor(resource: scope.resource, name: name)] == target
        nodes[node].rules.append(isDynamic ? .dynamicReference(name, fallback: target) : .reference(target))
    }

    private func firstMistake(from root: NodeID) -> String? {
        var (open, isSeen) = ([root], [Bool](repeating: false, count: nodes.count))
        while !mistakes.isEmpty, let node = open.popLast() {
            if let mistake = mistakes[node] { return mistake }
            if !isSeen[node] { open += children[node].reversed() }
            isSeen[node] = true
        }
        return nil
    }
}
