import Vocabulary

/// Reads the assertions and applicators of one schema object.
struct RuleReader {
    let compiler: Compiler
    let keywords: Keywords
    let node: NodeID
    let scope: Scope

    func read() -> Node {
        var rules = [propertiesRule(), itemsRule()].compactMap { $0 }
        for (keyword, value) in keywords.entries {
            if let rule = rule(keyword, value) { rules.append(rule) }
        }
        return Node(
            resource: scope.resource, rules: rules, unevaluatedItems: schema(.unevaluatedItems),
            unevaluatedProperties: schema(.unevaluatedProperties), types: types(), draft: scope.draft,
            isMemoized: ((keywords[.oneOf] ?? keywords[.anyOf])?.array?.count ?? 0) > 16)
    }

    private func rule(_ keyword: Keyword, _ value: Value) -> Rule? {
        switch keyword {
        case .enum: .values(ValueSet(items(keyword)), keyword)
        case .const: .values(ValueSet([value]), keyword)
        case .minimum, .maximum, .exclusiveMinimum, .exclusiveMaximum: limitRule(keyword, value)
        case .multipleOf: multipleRule(value)
        case .minLength, .maxLength, .minItems, .maxItems, .minProperties, .maxProperties:
            integer(keyword).map { .size($0, keyword) }
        case .pattern:
            expect(value.string, keyword, "a string").map {
                .pattern(compiler.pattern($0, keyword, in: node))
            }
        case .uniqueItems: expect(value.bool, keyword, "a boolean") == true ? .uniqueItems : nil
        case .contains:
            .contains(
                schema(value, keyword), minimum: integer(.minContains) ?? 1,
                maximum: integer(.maxContains) ?? .max,
                marksItems: scope.draft == .v2020)
        case .propertyNames: .propertyNames(schema(value, keyword))
        case .dependencies, .dependentRequired, .dependentSchemas: dependenciesRule(keyword)
        case .allOf: .allOf(schemas(keyword))
        case .anyOf: .anyOf(schemas(keyword))
        case .oneOf: .oneOf(schemas(keyword))
        case .not: .not(schema(value, keyword))
        case .if:
            .conditional(
                schema(value, keyword), then: schema(.then) ?? Node.anything,
                else: schema(.else) ?? Node.anything)
        default: nil
        }
    }

    private func types() -> TypeSet {
        guard let value = keywords[.type] else { return .all }
        return TypeSet(
            (value.array ?? [value]).compactMap {
                expect(
                    $0.string.flatMap(ValueType.init), .type,
                    "null, boolean, integer, number, string, array or object")
            })
    }

    private func multipleRule(_ value: Value) -> Rule? {
        guard
            let divisor = expect(
                value.number == Decimal(0) ? nil : value.number, .multipleOf, "a number other than 0")
        else { return nil }
        if !divisor.isUsableDivisor {
            compiler.report(
                "the divisor has more than \(Decimal.divisorDigitsMax) significant digits", .multipleOf,
                in: node)
        }
        return .multipleOf(divisor)
    }

    private func limitRule(_ keyword: Keyword, _ value: Value) -> Rule? {
        guard scope.draft == .v4 else {
            return expect(value.number, keyword, "a number").map { .limit($0, keyword) }
        }
        guard keyword == .minimum || keyword == .maximum else {
            _ = expect(value.bool, keyword, "a boolean in draft 4")
            return nil
        }
        let exclusive: Keyword = keyword == .minimum ? .exclusiveMinimum : .exclusiveMaximum
        return expect(value.number, keyword, "a number").map {
            .limit($0, keywords[exclusive]?.bool == true ? exclusive : keyword)
        }
    }

    private func itemsRule() -> Rule? {
        guard keywords.constrains(.array) else { return nil }
        let isTuple = scope.draft < .v2020 && keywords[.items]?.array != nil
        return .items(
            prefix: schemas(isTuple ? .items : .prefixItems),
            rest: schema(isTuple ? .additionalItems : .items))
    }

    private func propertiesRule() -> Rule? {
        guard keywords.constrains(.object) else { return nil }
        let rules = PropertyRules(
            schemas: members(.properties).map { ($0, schema($1, .properties, name: $0)) },
            required: names(items(.required), .required),
            patterns: members(.patternProperties).map {
                (compiler.pattern($0, .patternProperties, in: node), schema($1, .patternProperties))
            },
            additional: schema(.additionalProperties))
        return .properties(rules)
    }

    private func dependenciesRule(_ keyword: Keyword) -> Rule {
        var dependents: [ExactText: NodeID] = [:]
        for (name, value) in members(keyword) {
            if keyword == .dependentSchemas || (keyword == .dependencies && value.array == nil) {
                dependents[name] = schema(value, keyword)
            } else if let list = expect(value.array, keyword, "an object of arrays") {
                let rules = PropertyRules(schemas: [], required: names(list, keyword))
                dependents[name] = compiler.add(
                    Node(resource: scope.resource, rules: [.properties(rules)]), to: node)
            }
        }
        return .dependencies(NameTable(dependents))
    }

    private func schema(_ value: Value, _ keyword: Keyword, name: String? = nil) -> NodeID {
        if let child = compiler.subschema(value, of: node, in: scope) { return child }
        let subject = name.map { "the schema of \"\($0.excerpt)\"" } ?? "a schema in \(keyword.name)"
        compiler.invalidate(node, keyword, "\(subject) must be an object or a boolean")
        return Node.nothing
    }

    private func schema(_ keyword: Keyword) -> NodeID? { keywords[keyword].map { schema($0, keyword) } }

    private func schemas(_ keyword: Keyword) -> [NodeID] { items(keyword).map { schema($0, keyword) } }

    private func names(_ values: [Value], _ keyword: Keyword) -> [String] {
        values.compactMap { expect($0.string, keyword, "a list of strings") }
    }

    private func integer(_ keyword: Keyword) -> Int? {
        keywords[keyword].flatMap { expect($0.number?.clampedInteger, keyword, "an integer") }
    }

    private func items(_ keyword: Keyword) -> [Value] {
        keywords[keyword].flatMap { expect($0.array, keyword, "an array") } ?? []
    }

    private func members(_ keyword: Keyword) -> [Value.Member] {
        keywords[keyword].flatMap { expect($0.object, keyword, "an object") }?.members ?? []
    }

    private func expect<T>(_ value: T?, _ keyword: Keyword, _ kind: @autoclosure () -> String) -> T? {
        if value == nil { compiler.invalidate(node, keyword, "\(keyword.name) must be \(kind())") }
        return value
    }
}
