/// What `apply` has to do. All of it is worked out before the first change.
package struct Plan {
    /// For the user, in the order of the changes.
    package private(set) var steps: [(lines: [String], perform: () throws -> Void)] = []
    /// With any of these, nothing is changed.
    package private(set) var conflicts: [String] = []
    package var isDestructive: Bool = false

    package init() {}

    package mutating func add(_ lines: [String], perform: @escaping () throws -> Void) {
        if !lines.isEmpty { steps.append((lines, perform)) }
    }

    package mutating func refuse(_ entry: Declaration, _ reason: String) {
        conflicts.append("\(entry.place): \(reason)")
    }
}
