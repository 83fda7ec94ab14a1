import SchemaModel
import Vocabulary

/// Turns documents into nodes, and links their references.
///
/// A mistake leaves only its own node unenforced. A new schema is refused if its root leads to such a node, so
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
    private var documents: [Value.Member] = []
    private var problems: [NodeID: [Problem]] = [:]
    private var invalid: Set<NodeID> = []
    private var patternUses: [NodeID: [(source: String, keyword: Keyword)]] = [:]
    private var unlinked: [Reference] = []
    private var index: ResourceIndex = ResourceIndex()
    private var patterns: PatternTable = PatternTable()
    private var dynamicAnchors: [Int: [ExactText: NodeID]] = [:]
    private var targets: [ObjectIdentifier: Value] = [:]

    func program(text: String, imports: [SchemaImport], isNew: Bool) throws(InvalidSchema) -> Program {
        let document = try Value(schema: text, called: "the schema")
        documents.append(("", document))
        let scope = index.addDocument(document, name: "", draft: .v7)
        guard let root = compile(document, in: scope) else {
            throw InvalidSchema("A JSON schema must be an object or a boolean.")
        }
        for other in imports where nodes.count <= Self.nodesMax {
            let value = try Value(
                schema: other.text, called: "the reference \(other.name.excerpt)")
            documents.append((other.name, value))
            compile(value, in: index.addDocument(value, name: other.name, draft: scope.draft))
        }
        while let reference = unlinked.popLast() { link(reference) }
        if nodes.count > Self.nodesMax {
            throw InvalidSchema("The schema has more than \(Self.nodesMax) subschemas.")
        }
        if index.isOverLimit { throw InvalidSchema("The URIs of $id and $ref are too long in total.") }
        let used = usedNodes(from: root)
        finish(used)
        let unenforced = try describe(used.flatMap { problems[$0] ?? [] }, isNew: isNew)
        let retained = RetainedValues(document: document, targets: targets)
        for source in retained.propertyPatterns { patterns.compile(source) }
        var bytes = 512 + retained.bytes + patterns.reservedBytes + nodes.heapBytes
        for node in used { bytes += nodes[node].reservedBytes }
        for line in unenforced { bytes += line.heapBytes }
        return Program(
            document: document, draft: scope.draft, root: root, nodes: nodes, dynamicAnchors: dynamicAnchors,
            patterns: patterns, targets: retained.targets, unenforced: unenforced, reservedBytes: bytes)
    }

    /// Nil if the value is not a schema.
    func subschema(_ value: Value, of parent: NodeID, in scope: Scope) -> NodeID? {
        guard let child = compile(value, in: scope) else { return nil }
        children[parent].append(child)
        return child
    }

    func add(_ node: Node, to parent: NodeID? = nil) -> NodeID {
        if let parent { children[parent].append(nodes.count) }
        nodes.append(node)
        children.append([])
        return nodes.count - 1
    }

    func pattern(_ source: String, _ keyword: Keyword, in node: NodeID) -> PatternID {
        patternUses[node, default: []].append((source, keyword))
        return patterns.id(of: source)
    }

    func report(_ reason: String, _ keyword: Keyword, in node: NodeID, isMistake: Bool = false) {
        problems[node, default: []].append(
            Problem(node: node, keyword: keyword, reason: reason, isMistake: isMistake))
    }

    /// For a malformed keyword, which leaves the meaning of its siblings in doubt too.
    func invalidate(_ node: NodeID, _ keyword: Keyword, _ reason: @autoclosure () -> String) {
        if invalid.insert(node).inserted { report(reason(), keyword, in: node, isMistake: true) }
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
                dynamicAnchors[scope.resource, default: [:]][name.exact] = node
            case (.recursiveAnchor, .bool(true)) where index.isRoot(object, of: scope):
                dynamicAnchors[scope.resource, default: [:]]["".exact] = node
            case (.ref, .string(let text)), (.dynamicRef, .string(let text)),
                (.recursiveRef, .string(let text)):
                unlinked.append(
                    Reference(keyword: keyword, text: text, holder: object, node: node, scope: scope))
            case (.ref, _), (.dynamicRef, _), (.recursiveRef, _):
                invalidate(node, keyword, "\(keyword.name) must be a string")
            default: break
            }
        }
    }

    private func link(_ reference: Reference) {
        let (node, text) = (reference.node, reference.text)
        guard let (value, scope) = index.find(text, from: reference.scope),
            let target = subschema(value, of: node, in: scope)
        else {
            report(
                "\(reference.keyword.name) \"\(text.excerpt)\" is not in the schema or its references",
                reference.keyword, in: node,
                isMistake: Draft(uri: text) == nil && !index.isRemote(text, from: reference.scope))
            return nodes[node].rules.append(.unenforced)
        }
        nodes[target].isMemoized = true
        if reference.keyword == .ref {
            targets[reference.holder.id] = value
            return nodes[node].rules.append(.reference(target))
        }
        if targets[reference.holder.id] == nil { targets[reference.holder.id] = value }
        let name = URI.fragment(of: text).exact
        let isDynamic = dynamicAnchors[scope.resource]?[name] == target
        nodes[node].rules.append(isDynamic ? .dynamicReference(name, fallback: target) : .reference(target))
    }

    /// The nodes that validation can reach, each before its children.
    private func usedNodes(from root: NodeID) -> [NodeID] {
        var (open, used) = ([root, Node.anything, Node.nothing], [NodeID]())
        var (isSeen, anchors) = ([Bool](repeating: false, count: nodes.count), dynamicAnchors)
        while let node = open.popLast() {
            if isSeen[node] { continue }
            isSeen[node] = true
            used.append(node)
            open += anchors.removeValue(forKey: nodes[node].resource)?.values.sorted() ?? []
            open += children[node].reversed()
        }
        return used
    }

    /// Compiles the patterns of these nodes, disables what cannot be checked, and empties the other nodes.
    private func finish(_ used: [NodeID]) {
        for node in dynamicAnchors.values.flatMap(\.values) { nodes[node].isMemoized = true }
        var kept = [Node](repeating: Node(), count: (used.max() ?? 0) + 1)
        var anchorCounts: [ExactText: Int] = [:]
        for name in dynamicAnchors.values.flatMap(\.keys) { anchorCounts[name, default: 0] += 1 }
        for node in used {
            kept[node] = invalid.contains(node) ? Node(rules: [.unenforced]) : nodes[node]
            // With only one possible target, the search for cycles can follow the reference.
            for case (let index, .dynamicReference(let name, let target)) in kept[node].rules.enumerated()
            where anchorCounts[name] == 1 {
                kept[node].rules[index] = .reference(target)
            }
            for (source, keyword) in patternUses[node] ?? [] {
                switch patterns.compile(source) {
                case .runnable: break
                case .malformed:
                    report(
                        "the pattern \"\(source.excerpt)\" is not a regular expression", keyword, in: node,
                        isMistake: true)
                case .unsupported(let reason):
                    report("the pattern \"\(source.excerpt)\" is not supported: \(reason)", keyword, in: node)
                }
            }
        }
        for edge in CycleSearch.closingEdges(in: kept, from: used) {
            kept[edge.node].rules[edge.rule] = .unenforced
            report("the schema applies itself to the same value without end", edge.keyword, in: edge.node)
        }
        nodes = kept
    }

    private func describe(_ found: [Problem], isNew: Bool) throws(InvalidSchema) -> [String] {
        if isNew, let mistake = found.first(where: \.isMistake) {
            let lines = ProblemLocator.describe([mistake], in: documents, compiled: compiled)
            throw InvalidSchema("Invalid JSON schema at \(lines[0]).")
        }
        let lines = ProblemLocator.describe(
            Array(found.prefix(SchemaLimits.reasons)), in: documents, compiled: compiled)
        return lines + (found.count > lines.count ? ["and \(found.count - lines.count) more"] : [])
    }
}
