/// What `apply` has to do. All of it is worked out before the first change.
package struct Plan {
    /// The cluster does not accept a request.
    package struct Refusal: Error, CustomStringConvertible {
        package let description: String

        init(_ reason: String, at entry: Declaration? = nil) {
            description = entry.map { "\($0.place): \(reason)" } ?? reason
        }
    }

    /// For the user, in the order of the changes.
    package private(set) var steps: [(lines: [String], perform: () throws -> Void)] = []
    /// With any of these, nothing is changed.
    package private(set) var conflicts: [String] = []
    package private(set) var isDestructive: Bool = false
    private let isConfirmed: Bool

    /// - Parameter isConfirmed: changes that may delete records or weaken a guarantee are wanted.
    package init(isConfirmed: Bool) { self.isConfirmed = isConfirmed }

    package mutating func add(_ lines: [String], perform: @escaping () throws -> Void) {
        if !lines.isEmpty { steps.append((lines, perform)) }
    }

    /// Lets the cluster check a change now.
    /// - Returns: the function that makes it.
    mutating func validate(_ send: @escaping (_ validateOnly: Bool) throws -> [Refusal]) throws -> () throws
        -> Void
    {
        refuse(try send(true))
        return { if let refusal = try send(false).first { throw refusal } }
    }

    /// Asks for confirmation unless the change of an existing topic or group is a `SafeChange`.
    /// - Returns: its line.
    package mutating func check(_ pair: ConfigPair, from old: String?, of owner: String, _ entry: Declaration)
        -> String
    {
        let source: String = pair.matches(old) ? "the default" : old ?? "unset"
        let line: String = "\(owner): \(pair.name) from \(source) to \(pair.value)"
        if !SafeChange.allows(pair, from: old) {
            requireConfirmation(entry, "\(line) may delete records or weaken a guarantee")
        }
        return line
    }

    /// - Parameter risk: how a change can lose records.
    package mutating func requireConfirmation(_ entry: Declaration, _ risk: String) {
        isDestructive = true
        if !isConfirmed { refuse(entry, "\(risk); pass --yes if that is intended") }
    }

    package mutating func refuse(_ entry: Declaration, _ reason: String) {
        refuse([Refusal(reason, at: entry)])
    }

    mutating func refuse(_ refusals: [Refusal]) { conflicts += refusals.map(\.description) }
}
