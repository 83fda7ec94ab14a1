/// A part of a schema that cannot be checked.
struct Problem {
    let node: NodeID
    let keyword: Keyword
    let reason: String
    /// Confluent refuses it, so only a stored schema may have it.
    let isMistake: Bool
}

/// Finds the JSON pointers of problems by a search, so that a schema without any does not pay for them.
struct ProblemLocator {
    private let compiled: [ObjectIdentifier: NodeID]
    private let wanted: Set<NodeID>
    private var path: [String] = []
    private var pointers: [NodeID: String] = [:]

    static func describe(
        _ problems: [Problem], in documents: [Value.Member], compiled: [ObjectIdentifier: NodeID]
    ) -> [String] {
        var locator = ProblemLocator(compiled: compiled, wanted: Set(problems.map(\.node)))
        for (name, document) in documents { locator.search(document, of: name) }
        return problems.map { "\(locator.pointers[$0.node] ?? "#")/\($0.keyword.name): \($0.reason)" }
    }

    private mutating func search(_ value: Value, of document: String) {
        guard pointers.count < wanted.count else { return }
        if let node = value.object.flatMap({ compiled[$0.id] }), wanted.contains(node) {
            pointers[node] = document.excerpt + "#" + path.map { "/" + Self.escaped($0) }.joined()
        }
        for (step, child) in value.array?.enumerated().map({ (name: String($0), value: $1) }) ?? value.members
        {
            path.append(step)
            search(child, of: document)
            path.removeLast()
        }
    }

    /// RFC 6901, section 3.
    private static func escaped(_ step: String) -> String {
        step.excerpt.unicodeScalars.map { $0 == "~" ? "~0" : $0 == "/" ? "~1" : String($0) }.joined()
    }
}
