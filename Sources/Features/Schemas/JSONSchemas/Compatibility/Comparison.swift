import SchemaModel

/// One compatibility check. It compares each pair of shapes once, and handles recursive schemas.
final class Comparison {
    /// Deeper pairs are deferred, to protect the stack.
    private static let nestingMax: Int = 3 * SchemaLimits.depth

    private struct Pair: Hashable {
        /// The roles are swapped inside `not`.
        let writerTable: ObjectIdentifier
        let writer: Int
        let reader: Int
    }

    let isLenient: Bool
    private(set) var budget: WorkBudget
    private var compatible: Set<Pair> = []
    private var incompatible: [Pair: Findings] = [:]
    /// The pairs in progress, and whether a recursive reference has assumed each to be compatible.
    private var isAssumed: [Pair: Bool] = [:]
    /// Assumed to be compatible until `run` compares them.
    private var deferred: [(writer: Shape, writers: ShapeTable, reader: Shape, readers: ShapeTable)] = []
    private var hasWrongAssumption: Bool = false

    init(isLenient: Bool, budget: WorkBudget) { (self.isLenient, self.budget) = (isLenient, budget) }

    func run(writer: Program, reader: Program) throws(InvalidSchema) -> Findings {
        let (writers, readers) = (ShapeTable(writer), ShapeTable(reader))
        while true {
            let findings = try compare(
                writers.shape(of: writer.document), in: writers, readers.shape(of: reader.document),
                in: readers)
            while findings.isEmpty, let next = deferred.popLast() {
                if try !compare(next.writer, in: next.writers, next.reader, in: next.readers).isEmpty {
                    hasWrongAssumption = true
                }
            }
            guard findings.isEmpty, hasWrongAssumption else { return findings }
            // Only the verdicts of compatibility can rest on that assumption.
            (compatible, hasWrongAssumption) = ([], false)
        }
    }

    func compare(_ writer: Shape, in writers: ShapeTable, _ reader: Shape, in readers: ShapeTable)
        throws(InvalidSchema) -> Findings
    {
        let (writer, reader) = (writers.resolved(writer), readers.resolved(reader))
        try spend(2 + writers.takeSteps() + readers.takeSteps())
        let pair = Pair(writerTable: ObjectIdentifier(writers), writer: writer.id, reader: reader.id)
        if let known = incompatible[pair] { return known }
        if compatible.contains(pair) { return Findings() }
        if isAssumed[pair] != nil {
            isAssumed[pair] = true
            return Findings()
        }
        guard isAssumed.count < Self.nestingMax else {
            try spend(10)
            deferred.append((writer, writers, reader, readers))
            return Findings()
        }
        try spend(10 + writer.weight + reader.weight)
        isAssumed[pair] = false
        var shapes = ShapePair(
            comparison: self, writer: writer, writers: writers, reader: reader, readers: readers)
        try shapes.compare()
        let (findings, wasAssumed) = (shapes.findings, isAssumed.removeValue(forKey: pair) == true)
        if findings.isEmpty { compatible.insert(pair) } else { incompatible[pair] = findings }
        if wasAssumed, !findings.isEmpty { hasWrongAssumption = true }
        return findings
    }

    func search(_ name: String, with matcher: Matcher) throws(InvalidSchema) -> Bool {
        do {
            return try name.utf8Span.span.withUnsafeBytes { bytes throws(Violation) in
                try matcher.isFound(in: bytes, budget: &budget)
            }
        } catch {
            throw InvalidSchema("The compatibility check has no verdict: \(error.reason).")
        }
    }

    func spend(_ steps: Int) throws(InvalidSchema) {
        guard budget.spend(steps) else {
            throw InvalidSchema("The compatibility check exceeded its work limit.")
        }
    }
}
