import JSONValues
import SchemaModel
import Vocabulary

/// Checks one payload.
///
/// A mismatch is a result, which `not`, `anyOf` and the like may accept. An error means that a limit was
/// reached, and always reaches the caller.
struct Validator {
    /// References and unions nest schemas more deeply than the payload. This limit protects the stack,
    /// as does keeping the recursive functions short.
    private static let nestingMax: Int = 12 * SchemaLimits.depth

    private let nodes: [Node]
    private let dynamicAnchors: [Int: [ExactText: NodeID]]
    private let tokens: JSONTokens
    private let assertions: Assertions
    private var budget: WorkBudget
    /// Most payloads are done before the budget falls to this level, and do not pay for `memo`.
    private let memoStart: Int
    private var memo: Memo = Memo()
    private var scopes: DynamicScopes = DynamicScopes()
    private var scope: Int = 0
    private var nesting: Int = 0
    private var mismatch: Violation = Violation("")
    /// While true, a mismatch is not worth describing.
    private var isTrying: Bool = false

    static func validate(_ tokens: JSONTokens, with program: Program, budget: inout WorkBudget)
        throws(Violation)
    {
        var validator = Validator(
            nodes: program.nodes, dynamicAnchors: program.dynamicAnchors, tokens: tokens,
            assertions: Assertions(patterns: program.patterns, tokens: tokens),
            budget: budget, memoStart: budget.remaining - 256 - 8 * tokens.count)
        defer { budget = validator.budget }
        var marks = Marks()
        if try validator.check(tokens.root, program.root, &marks) == .mismatch { throw validator.mismatch }
    }

    // MARK: Schemas

    /// Adds to `marks` only as far as the value matches.
    private mutating func check(_ value: JSONToken, _ id: NodeID, _ marks: inout Marks) throws(Violation)
        -> Verdict
    {
        try budget.charge(1)
        // A wrong type is the cheapest and clearest violation, so it comes first.
        if !nodes[id].types.contains(value.type), try !isAllowedInteger(value, id) {
            return isTrying ? .mismatch : failType(value, id)
        }
        if nodes[id].hasOnlyTypes { return .match }
        var own = Marks()
        let verdict =
            budget.remaining < memoStart && nodes[id].isMemoized
            ? try recall(value, id, &own, wantsMarks: !marks.isEmpty)
            : try evaluate(value, id, &own, wantsMarks: !marks.isEmpty)
        marks.add(own, upTo: verdict)
        return verdict
    }

    private mutating func isAllowedInteger(_ value: JSONToken, _ id: NodeID) throws(Violation) -> Bool {
        guard nodes[id].types.contains(.integer) else { return false }
        guard value.kind == .decimal else { return value.kind == .integer }
        try budget.charge(value.count / 16)
        let number = Decimal(literal: tokens.bytes(of: value))
        return nodes[id].draft == .v4 ? number.isWrittenAsInteger : number.isInteger
    }

    @inline(never)
    private mutating func recall(_ value: JSONToken, _ id: NodeID, _ own: inout Marks, wantsMarks: Bool)
        throws(Violation) -> Verdict
    {
        let key = Memo.Key(value, in: tokens, node: id, scope: scope, wantsMarks: wantsMarks)
        if let known = memo[key], isTrying || known.verdict != .mismatch {
            try budget.charge(known.marks.count / 8)
            own = known.marks
            return known.verdict
        }
        let before = budget.remaining
        let verdict = try evaluate(value, id, &own, wantsMarks: wantsMarks)
        memo.add((verdict, wantsMarks ? own : []), for: key, steps: before - budget.remaining)
        return verdict
    }

    private mutating func evaluate(_ value: JSONToken, _ id: NodeID, _ own: inout Marks, wantsMarks: Bool)
        throws(Violation) -> Verdict
    {
        guard nesting < Self.nestingMax else {
            throw Violation(overLimit: "subschemas are applied more than \(Self.nestingMax) levels deep")
        }
        let (node, outerScope) = (nodes[id], scope)
        nesting += 1
        defer { (nesting, scope) = (nesting - 1, outerScope) }
        if !dynamicAnchors.isEmpty {
            scope = try scopes.enter(node.resource, of: dynamicAnchors, from: scope, budget: &budget)
        }
        let unevaluated =
            value.kind == .array
            ? node.unevaluatedItems : value.kind == .object ? node.unevaluatedProperties : nil
        if wantsMarks || unevaluated != nil { own = Marks(repeating: .mismatch, count: value.count) }
        try budget.charge(node.rules.count / 4 + own.count / 8)
        var verdict = Verdict.match
        for rule in node.rules {
            guard verdict.require(try apply(rule, to: value, &own)) else { return .mismatch }
        }
        guard let unevaluated else { return verdict }
        return min(verdict, try checkUnevaluated(of: value, unevaluated, &own))
    }

    private mutating func checkUnevaluated(of value: JSONToken, _ unevaluated: NodeID, _ own: inout Marks)
        throws(Violation) -> Verdict
    {
        var verdict = Verdict.match
        for index in own.indices where own[index] != .match {
            guard
                verdict.require(
                    try check(child: index, of: value, unevaluated, &own, isCertain: own[index] == .mismatch))
            else { return .mismatch }
            own[index] = .match
        }
        return verdict
    }

    /// - Parameter isCertain: False if it is unknown whether the schema applies to the child.
    private mutating func check(
        child index: Int, of parent: JSONToken, _ id: NodeID, _ marks: inout Marks, isCertain: Bool = true
    ) throws(Violation) -> Verdict {
        let child = tokens.child(index, of: parent)
        var (inner, verdict) = (Marks(), Verdict.match)
        do {
            verdict = isCertain ? try check(child, id, &inner) : max(try attempt(child, id), .unknown)
        } catch {
            throw locate(error, at: index, of: parent)
        }
        if verdict == .mismatch, !isTrying { mismatch = locate(mismatch, at: index, of: parent) }
        if !marks.isEmpty { marks[index] = max(marks[index], isCertain ? .match : .unknown) }
        return verdict
    }

    private mutating func attempt(_ value: JSONToken, _ id: NodeID, _ marks: inout Marks) throws(Violation)
        -> Verdict
    {
        let wasTrying = isTrying
        isTrying = true
        defer { isTrying = wasTrying }
        return try check(value, id, &marks)
    }

    private mutating func attempt(_ value: JSONToken, _ id: NodeID) throws(Violation) -> Verdict {
        var discarded = Marks()
        return try attempt(value, id, &discarded)
    }

    // MARK: Applicators

    private mutating func apply(_ rule: Rule, to value: JSONToken, _ marks: inout Marks) throws(Violation)
        -> Verdict
    {
        var verdict = Verdict.match
        switch rule {
        case .reference(let target): return try check(value, target, &marks)
        case .dynamicReference(let name, let fallback):
            try budget.charge(name.text.utf8.count / 32)
            return try check(value, scopes[scope][name] ?? fallback, &marks)
        case .allOf(let schemas):
            for schema in schemas where try !verdict.require(check(value, schema, &marks)) { break }
        case .anyOf(let schemas): return try checkUnion(value, schemas, .anyOf, &marks)
        case .oneOf(let schemas): return try checkUnion(value, schemas, .oneOf, &marks)
        case .not(let schema):
            let inner = try attempt(value, schema)
            if inner == .match { return fail("the value matches a schema that \"not\" forbids") }
            if inner == .unknown { return .unknown }
        case .conditional(let condition, let then, let otherwise):
            return try checkConditional(value, condition, then, otherwise, &marks)
        case .dependencies(let schemas) where value.kind == .object:
            return try checkDependencies(of: value, schemas, &marks)
        case .properties(let rules) where value.kind == .object:
            return try checkProperties(of: value, rules, &marks)
        default: return try applyToContent(rule, of: value, &marks)
        }
        return verdict
    }

    /// For the rules that apply no subschema to the value itself.
    @inline(never)
    private mutating func applyToContent(_ rule: Rule, of value: JSONToken, _ marks: inout Marks)
        throws(Violation) -> Verdict
    {
        var verdict = Verdict.match
        switch rule {
        case .unenforced:
            marks = marks.map { max($0, .unknown) }
            return .unknown
        case .items(let prefix, let rest) where value.kind == .array:
            for index in 0..<value.count {
                guard let schema = index < prefix.count ? prefix[index] : rest,
                    verdict.require(try check(child: index, of: value, schema, &marks))
                else { break }
            }
        case .contains(let schema, let minimum, let maximum, let marksItems) where value.kind == .array:
            var tally = Tally()
            for index in 0..<value.count {
                let found = try attempt(tokens.child(index, of: value), schema)
                tally.add(found)
                if marksItems, !marks.isEmpty { marks[index] = max(marks[index], found) }
            }
            if tally.possible < minimum {
                return fail("at least \(minimum) of the items must match \"contains\"")
            }
            if tally.certain > maximum {
                return fail("at most \(maximum) of the items may match \"contains\"")
            }
            return tally.isBetween(minimum, maximum)
        case .propertyNames(let schema) where value.kind == .object:
            for index in 0..<value.count
            where try !verdict.require(attempt(tokens.name(index, of: value), schema)) {
                return fail(
                    "the name does not match propertyNames",
                    field: tokens.text(of: tokens.name(index, of: value)))
            }
        default:
            verdict = try assertions.check(rule, value, &budget)
            if verdict == .mismatch, !isTrying {
                mismatch = Violation(try assertions.reason(rule, value, &budget))
            }
        }
        return verdict
    }

    private mutating func checkConditional(
        _ value: JSONToken, _ condition: NodeID, _ then: NodeID, _ otherwise: NodeID, _ marks: inout Marks
    ) throws(Violation) -> Verdict {
        let holds = try attempt(value, condition, &marks)
        if holds != .unknown { return try check(value, holds == .match ? then : otherwise, &marks) }
        let best = try max(attempt(value, then, &marks), attempt(value, otherwise, &marks))
        return best == .mismatch ? fail("the value matches neither \"then\" nor \"else\"") : .unknown
    }

    private mutating func checkDependencies(
        of value: JSONToken, _ schemas: NameTable<NodeID>, _ marks: inout Marks
    ) throws(Violation) -> Verdict {
        var verdict = Verdict.match
        for index in 0..<value.count {
            let name = tokens.bytes(of: tokens.name(index, of: value))
            try budget.charge(1 + name.count / 32)
            if let schema = schemas[name], try !verdict.require(check(value, schema, &marks)) { break }
        }
        return verdict
    }

    private mutating func checkUnion(
        _ value: JSONToken, _ schemas: [NodeID], _ keyword: Keyword, _ marks: inout Marks
    ) throws(Violation) -> Verdict {
        var tally = Tally()
        for schema in schemas {
            tally.add(try attempt(value, schema, &marks))
            if keyword == .anyOf, tally.certain > 0, marks.isEmpty { return .match }
            if keyword == .oneOf, tally.certain > 1 {
                return fail("the value matches more than one schema of oneOf")
            }
        }
        if tally.possible > 0 || isTrying { return tally.isBetween(1, keyword == .oneOf ? 1 : .max) }
        // Generators write an optional field as a union with null. Then the other schema has the useful reason.
        let others = schemas.filter { nodes[$0].types != TypeSet([.null]) }
        guard others.count == 1 else { return fail("the value matches no schema of \(keyword.name)") }
        return try check(value, others[0], &marks)
    }

    private mutating func checkProperties(of object: JSONToken, _ rules: PropertyRules, _ marks: inout Marks)
        throws(Violation) -> Verdict
    {
        var (verdict, requiredCount) = (Verdict.match, 0)
        for index in 0..<object.count {
            let name = tokens.name(index, of: object)
            try budget.charge(1 + name.count / 32)
            let (declared, isRequired) = rules.named[tokens.bytes(of: name)] ?? (nil, false)
            if isRequired { requiredCount += 1 }
            var covered = Verdict.mismatch
            for (pattern, schema) in rules.patterns {
                let found = try assertions.search(name, for: pattern, &budget)
                if found == .mismatch { continue }
                covered = max(covered, found)
                guard
                    verdict.require(
                        try check(child: index, of: object, schema, &marks, isCertain: found == .match))
                else { return .mismatch }
            }
            guard let schema = declared ?? (covered == .match ? nil : rules.additional) else { continue }
            let isCertain = declared != nil || covered == .mismatch
            guard verdict.require(try check(child: index, of: object, schema, &marks, isCertain: isCertain))
            else { return .mismatch }
        }
        if requiredCount == rules.required.count { return verdict }
        return isTrying ? .mismatch : failRequired(object, rules)
    }

    // MARK: Reasons

    @inline(never)
    private mutating func failType(_ value: JSONToken, _ id: NodeID) -> Verdict {
        let expected = ValueType.allCases.filter(nodes[id].types.contains)
        return fail("expected \(expected.map(\.name).joined(separator: " or ")), found \(value.type.name)")
    }

    @inline(never)
    private mutating func failRequired(_ object: JSONToken, _ rules: PropertyRules) -> Verdict {
        let present = Set((0..<object.count).map { tokens.text(of: tokens.name($0, of: object)).exact })
        return fail(
            "the required property is missing", field: rules.required.first { !present.contains($0.exact) })
    }

    private mutating func fail(_ reason: @autoclosure () -> String, field: String? = nil) -> Verdict {
        if isTrying { return .mismatch }
        mismatch = Violation(reason())
        if let field { mismatch = mismatch.inside(field: field) }
        return .mismatch
    }

    @inline(never)
    private func locate(_ violation: Violation, at index: Int, of parent: JSONToken) -> Violation {
        parent.kind == .array
            ? violation.inside(index: index)
            : violation.inside(field: tokens.text(of: tokens.name(index, of: parent)))
    }
}
