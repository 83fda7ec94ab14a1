import SchemaModel
import Vocabulary

/// Checks one payload.
///
/// A mismatch is a result of false, which `not`, `anyOf` and the like may accept. An error means that there is
/// no verdict, and always reaches the caller.
struct Validator {
    /// References nest schemas more deeply than the payload, and without end if they are circular.
    static let nestingMax: Int = 5 * SchemaLimits.depth

    /// Which items or properties have been evaluated. Empty if no `unevaluated*` keyword needs to know.
    private typealias Marks = [Bool]

    private let program: Program
    private(set) var budget: WorkBudget
    /// The resource of each schema that is being applied, outermost first.
    private var dynamicScope: [Int] = []
    private var mismatch: Violation = Violation("")
    /// While true, a mismatch is not worth describing.
    private var isTrying: Bool = false

    init(program: Program, budget: WorkBudget) { (self.program, self.budget) = (program, budget) }

    mutating func validate(_ value: Value) throws(Violation) {
        var marks = Marks()
        guard try check(value, program.root, &marks) else { throw mismatch }
    }

    // MARK: Schemas

    /// Adds to `marks` only if the value matches.
    private mutating func check(_ value: Value, _ id: NodeID, _ marks: inout Marks) throws(Violation) -> Bool
    {
        guard dynamicScope.count < Self.nestingMax else {
            throw Violation("the schema's references are circular or nested too deeply")
        }
        let node = program.nodes[id]
        dynamicScope.append(node.resource)
        defer { dynamicScope.removeLast() }
        let (unevaluated, count): (NodeID?, Int) =
            switch value {
            case .array(let items): (node.unevaluatedItems, items.count)
            case .object(let object): (node.unevaluatedProperties, object.members.count)
            default: (nil, 0)
            }
        var own = unevaluated == nil && marks.isEmpty ? [] : Marks(repeating: false, count: count)
        try spend(1 + node.rules.count / 4 + own.count / 8)
        for rule in node.rules {
            guard try apply(rule, to: value, &own) else { return false }
        }
        if let unevaluated {
            for index in own.indices where !own[index] {
                guard try check(child: index, of: value, unevaluated, &own) else { return false }
            }
        }
        for index in marks.indices where own[index] { marks[index] = true }
        return true
    }

    private mutating func check(child index: Int, of parent: Value, _ id: NodeID, _ marks: inout Marks)
        throws(Violation) -> Bool
    {
        func located(_ violation: Violation) -> Violation {
            parent.object.map { violation.inside(field: $0.members[index].name) }
                ?? violation.inside(index: index)
        }
        var inner = Marks()
        do {
            if try check(parent.array?[index] ?? parent.members[index].value, id, &inner) {
                if !marks.isEmpty { marks[index] = true }
                return true
            }
        } catch {
            throw located(error)
        }
        if !isTrying { mismatch = located(mismatch) }
        return false
    }

    private mutating func attempt(_ value: Value, _ id: NodeID, _ marks: inout Marks) throws(Violation)
        -> Bool
    {
        let wasTrying = isTrying
        isTrying = true
        defer { isTrying = wasTrying }
        return try check(value, id, &marks)
    }

    private mutating func attempt(_ value: Value, _ id: NodeID) throws(Violation) -> Bool {
        var discarded = Marks()
        return try attempt(value, id, &discarded)
    }

    // MARK: Applicators

    private mutating func apply(_ rule: Rule, to value: Value, _ marks: inout Marks) throws(Violation) -> Bool
    {
        switch rule {
        case .reference(let target): return try check(value, target, &marks)
        case .dynamicReference(let name, let fallback):
            return try check(value, outermost(name) ?? fallback, &marks)
        case .allOf(let schemas):
            for schema in schemas where try !check(value, schema, &marks) { return false }
        case .anyOf(let schemas):
            if try countMatches(value, schemas, upTo: marks.isEmpty ? 1 : .max, &marks) > 0 { break }
            return try failUnion(value, schemas, .anyOf)
        case .oneOf(let schemas):
            let count = try countMatches(value, schemas, upTo: 2, &marks)
            if count == 0 { return try failUnion(value, schemas, .oneOf) }
            if count > 1 { return fail("the value matches more than one schema of oneOf") }
        case .not(let schema):
            if try attempt(value, schema) { return fail("the value matches a schema that \"not\" forbids") }
        case .conditional(let condition, let then, let otherwise):
            return try check(value, attempt(value, condition, &marks) ? then : otherwise, &marks)
        case .items(let prefix, let rest):
            for index in 0..<(value.array?.count ?? 0) {
                guard let schema = index < prefix.count ? prefix[index] : rest else { break }
                guard try check(child: index, of: value, schema, &marks) else { return false }
            }
        case .contains(let schema, let minimum, let maximum, let marksItems):
            guard let items = value.array else { break }
            var count = 0
            for index in items.indices where try attempt(items[index], schema) {
                count += 1
                if marksItems, !marks.isEmpty { marks[index] = true }
            }
            if count < minimum { return fail("at least \(minimum) of the items must match \"contains\"") }
            if count > maximum { return fail("at most \(maximum) of the items may match \"contains\"") }
        case .properties(let rules): return try checkProperties(of: value, rules, &marks)
        case .propertyNames(let schema):
            for (name, _) in value.members where try !attempt(.string(name), schema) {
                return fail("the name does not match propertyNames", field: name)
            }
        case .dependencies(let schemas):
            for (name, _) in value.members {
                try spend(toScan: name)
                if let schema = schemas[name], try !check(value, schema, &marks) { return false }
            }
        default: return try checkAssertion(rule, value)
        }
        return true
    }

    private mutating func outermost(_ name: ExactText) throws(Violation) -> NodeID? {
        try spend(dynamicScope.count / 16)
        var previous = -1
        for resource in dynamicScope where resource != previous {
            try spend(toScan: name.text)
            if let node = program.dynamicAnchors[Anchor(resource: resource, name: name)] { return node }
            previous = resource
        }
        return nil
    }

    private mutating func countMatches(
        _ value: Value, _ schemas: [NodeID], upTo limit: Int, _ marks: inout Marks
    )
        throws(Violation) -> Int
    {
        var count = 0
        for schema in schemas where try attempt(value, schema, &marks) {
            count += 1
            if count == limit { break }
        }
        return count
    }

    /// Generators write an optional field as a union with null. Then the other schema has the useful reason.
    private mutating func failUnion(_ value: Value, _ schemas: [NodeID], _ keyword: Keyword) throws(Violation)
        -> Bool
    {
        if isTrying { return false }
        let others = schemas.filter {
            if case .types([.null], _) = program.nodes[$0].rules.first { false } else { true }
        }
        guard others.count == 1 else { return fail("the value matches no schema of \(keyword.name)") }
        var discarded = Marks()
        return try check(value, others[0], &discarded)
    }

    private mutating func checkProperties(of value: Value, _ rules: PropertyRules, _ marks: inout Marks)
        throws(Violation) -> Bool
    {
        guard let object = value.object else { return true }
        var requiredCount = 0
        for index in object.members.indices {
            let name = object.members[index].name
            try spend(toScan: name)
            let (declared, isRequired) = rules.named[name] ?? (nil, false)
            if isRequired { requiredCount += 1 }
            var schema = declared ?? rules.additional
            for (pattern, patternSchema) in rules.patterns where try search(name, for: pattern) {
                guard try check(child: index, of: value, patternSchema, &marks) else { return false }
                schema = declared
            }
            if let schema, try !check(child: index, of: value, schema, &marks) { return false }
        }
        if requiredCount == rules.required.count { return true }
        if isTrying { return false }
        let present = object.indexed()
        return fail("the required property is missing", field: rules.required.first { present[$0] == nil })
    }

    // MARK: Assertions

    /// Not inlined, to keep the recursive functions' stack frames small.
    @inline(never)
    private mutating func checkAssertion(_ rule: Rule, _ value: Value) throws(Violation) -> Bool {
        switch (rule, value) {
        case (.never, _): return fail("the schema allows no value here")
        case (.unusable(let reason), _): throw Violation(reason)
        case (.types(let types, let draft), _):
            let (type, isInteger) = (
                value.type, draft == .v4 ? value.number?.isWrittenAsInteger : value.number?.isInteger
            )
            return types.contains { $0 == type || ($0 == .integer && isInteger == true) }
                || fail("expected \(types.map(\.name).joined(separator: " or ")), found \(type.name)")
        case (.values(let set, let keyword), _):
            return try isMember(value, of: set) || fail("the value is not allowed by \(keyword.name)")
        case (.limit(let limit, let keyword), .number(let number)):
            let isWithin =
                switch keyword {
                case .minimum: number >= limit
                case .maximum: number <= limit
                case .exclusiveMinimum: number > limit
                default: number < limit
                }
            return isWithin || fail("the number violates \(keyword.name) \(limit.text)")
        case (.multipleOf(let divisor), .number(let number)):
            try spend(number.digitCount / 4 + divisor.digitCount)
            return number.isMultiple(of: divisor) || fail("the number is not a multiple of \(divisor.text)")
        case (.size(let limit, let keyword), _) where keyword.constrainedType == value.type:
            try spend(toScan: value.string ?? "")
            let size =
                value.string?.utf8.count { $0 & 0xC0 != 0x80 } ?? value.array?.count ?? value.members.count
            let isMinimum = keyword == .minLength || keyword == .minItems || keyword == .minProperties
            return (isMinimum ? size >= limit : size <= limit)
                || fail("the \(value.type.name) violates \(keyword.name) \(limit)")
        case (.pattern(let pattern), .string(let text)):
            return try search(text, for: pattern) || fail("the string does not match the pattern")
        case (.uniqueItems, .array(let items)) where items.count > 1:
            var seen: Set<ExactText> = []
            for item in items where try !seen.insert(identity(of: item)).inserted {
                return fail("item \(seen.count) repeats an earlier item")
            }
            return true
        default: return true
        }
    }

    private mutating func isMember(_ value: Value, of set: ValueSet) throws(Violation) -> Bool {
        guard set.types.contains(value.type) else { return false }
        guard let text = value.string else { return set.others.contains(try identity(of: value)) }
        try spend(toScan: text)
        return set.strings.contains(text.exact)
    }

    private mutating func identity(of value: Value) throws(Violation) -> ExactText {
        let identity = value.identity
        try spend(1 + identity.text.utf8.count)
        return identity
    }

    private mutating func search(_ text: String, for pattern: Pattern) throws(Violation) -> Bool {
        guard case .runnable(let matcher) = pattern else {
            throw Violation(
                "the schema's pattern is not supported; rewrite it in RE2 syntax, without lookaround, "
                    + "backreferences or very large repetitions")
        }
        try spend(matcher.steps(toSearch: text))
        return matcher.isFound(in: text)
    }

    private mutating func fail(_ reason: @autoclosure () -> String, field: String? = nil) -> Bool {
        if isTrying { return false }
        mismatch = Violation(reason())
        if let field { mismatch = mismatch.inside(field: field) }
        return false
    }

    private mutating func spend(toScan text: String) throws(Violation) { try spend(1 + text.utf8.count / 32) }

    private mutating func spend(_ steps: Int) throws(Violation) {
        guard budget.spend(steps) else { throw Violation("validation exceeded its work limit") }
    }
}
