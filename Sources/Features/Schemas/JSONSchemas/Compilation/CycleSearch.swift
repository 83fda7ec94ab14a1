/// Finds rules that apply a schema to the same value without end. The specification gives them no meaning.
enum CycleSearch {
    typealias Edge = (node: NodeID, rule: Int, keyword: Keyword, target: NodeID)

    private enum State { case new, open, done }

    /// No cycle remains without these.
    static func closingEdges(in nodes: [Node], from starts: [NodeID]) -> [Edge] {
        var (states, found) = ([State](repeating: .new, count: nodes.count), [Edge]())
        var stack: [(node: NodeID, edges: [Edge])] = []
        func enter(_ node: NodeID) {
            states[node] = .open
            var edges: [Edge] = []
            for (index, rule) in nodes[node].rules.enumerated() {
                if let (keyword, targets) = applied(by: rule) {
                    edges += targets.map { (node, index, keyword, $0) }
                }
            }
            stack.append((node, edges))
        }
        for start in starts where states[start] == .new {
            enter(start)
            while !stack.isEmpty {
                guard let edge = stack[stack.count - 1].edges.popLast() else {
                    states[stack.removeLast().node] = .done
                    continue
                }
                if states[edge.target] == .open { found.append(edge) }
                if states[edge.target] == .new { enter(edge.target) }
            }
        }
        return found
    }

    private static func applied(by rule: Rule) -> (Keyword, [NodeID])? {
        switch rule {
        case .reference(let target): (.ref, [target])
        case .allOf(let schemas): (.allOf, schemas)
        case .anyOf(let schemas): (.anyOf, schemas)
        case .oneOf(let schemas): (.oneOf, schemas)
        case .not(let schema): (.not, [schema])
        case .conditional(let condition, let then, let otherwise): (.if, [condition, then, otherwise])
        case .dependencies(let schemas): (.dependencies, schemas.elements)
        default: nil
        }
    }
}
