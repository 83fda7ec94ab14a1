import SchemaModel
import Vocabulary

/// The targets of dynamic references, for each way in which validation has entered resources. Scope 0 has none.
struct DynamicScopes {
    private struct Transition: Hashable {
        let scope: Int
        let resource: Int
    }

    private var bindings: [[ExactText: NodeID]] = []
    private var transitions: [Transition: Int] = [:]

    subscript(scope: Int) -> [ExactText: NodeID] { scope == 0 ? [:] : bindings[scope - 1] }

    /// The outermost anchor of a name wins, so the scope changes only if the resource has a new name.
    mutating func enter(
        _ resource: Int, of all: [Int: [ExactText: NodeID]], from scope: Int, budget: inout WorkBudget
    ) throws(Violation) -> Int {
        guard let anchors = all[resource] else { return scope }
        let transition = Transition(scope: scope, resource: resource)
        if let known = transitions[transition] { return known }
        let merged = self[scope].merging(anchors) { outer, _ in outer }
        // The price also limits their memory.
        try budget.charge(merged.keys.reduce(256) { $0 + 64 + $1.text.utf8.count })
        let isNew = merged.count > self[scope].count
        if isNew { bindings.append(merged) }
        let entered = isNew ? bindings.count : scope
        transitions[transition] = entered
        return entered
    }
}
