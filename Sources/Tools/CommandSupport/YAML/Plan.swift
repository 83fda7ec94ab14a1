/// What `apply` has to do. All of it is worked out before the first change.
package struct Plan {
    /// For the user, in the order of the changes.
    package private(set) var steps: [(lines: [String], perform: () throws -> Void)] = []
    /// With any of these, nothing is changed.
    package private(set) var conflicts: [String] = []
    package private(set) var isDestructive: Bool = false
    private let isConfirmed: Bool

    /// - Parameter isConfirmed: changes that delete records or copies are wanted.
    package init(isConfirmed: Bool) { self.isConfirmed = isConfirmed }

    package mutating func add(_ lines: [String], perform: @escaping () throws -> Void) {
        if !lines.isEmpty { steps.append((lines, perform)) }
    }

    /// - Parameter risk: how a change can lose records.
    package mutating func requireConfirmation(_ entry: Declaration, _ risk: String) {
        isDestructive = true
        if !isConfirmed { refuse(entry, "\(risk); pass --yes if that is intended") }
    }

    package mutating func refuse(_ entry: Declaration, _ reason: String) {
        conflicts.append("\(entry.place): \(reason)")
    }
}
