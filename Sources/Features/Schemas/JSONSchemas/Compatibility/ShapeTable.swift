import Vocabulary

/// Derives the shapes of one schema on demand.
///
/// Confluent reads drafts 4 to 7 with one library, and later drafts with another, as 2020-12. They group
/// keywords differently, which shows in verdicts.
final class ShapeTable {
    private static let knownAnnotations: [ExactText] = [
        "$schema", "$vocabulary", "title", "description", "deprecated",
    ]

    let program: Program
    private var shapes: [ObjectIdentifier: Shape] = [:]
    private var digests: [ObjectIdentifier: Int] = [:]
    private var lastID: Int = 1
    private var steps: Int = 0

    init(_ program: Program) { self.program = program }

    var isModern: Bool { program.draft >= .v2019 }

    /// The work since the last call.
    func takeSteps() -> Int {
        defer { steps = 0 }
        return steps
    }

    func shape(of value: Value) -> Shape {
        guard let object = value.object, !object.members.isEmpty else {
            return value.bool == false
                ? Shape(kind: .nothing, id: 1, digest: 1)
                : Shape(kind: .anything, digest: value.bool == nil ? 0 : 2)
        }
        if let known = shapes[object.id] { return known }
        let keywords = (isModern ? .v2020 : program.draft).keywords(of: object)
        let parts = (isModern ? modernParts(keywords, of: object) : legacyParts(keywords, of: object)).map(
            finished)
        var shape =
            parts.count == 1
            ? parts[0]
            : finished(
                Shape(kind: parts.isEmpty ? .anything : .combination(.allOf), parts: parts, isImplied: true))
        if case .typed = shape.kind { adjustNewerKeywords(of: &shape, from: object, keywords) }
        // Confluent drops the annotations next to a reference.
        if shape.kind != .reference {
            shape.hasDefault = keywords[.default].map { !isModern || $0.type != .null } ?? false
            shape.isConnectBytes = value["connect.type"]?.string == "bytes"
            shape.digest = digest(value)
        }
        shapes[object.id] = shape
        return shape
    }

    /// Follows only one reference, as Confluent does.
    func resolved(_ shape: Shape) -> Shape { shape.target.map(self.shape(of:)) ?? shape }

    /// Confluent keeps these keywords together with the unknown ones. So older drafts compare `minContains`,
    /// and in later drafts `$defs` or an unknown keyword displaces them.
    private func adjustNewerKeywords(of shape: inout Shape, from object: Value.Object, _ keywords: Keywords) {
        let newer: [Keyword] = [.minContains, .maxContains, .unevaluatedItems, .unevaluatedProperties]
        guard isModern else {
            return shape.keywords.entries += Draft.v2020.keywords(of: object).entries.filter {
                newer[..<2].contains($0.keyword)
            }
        }
        let known = keywords.entries.count { $0.keyword != .definitions && $0.keyword != .dependencies }
        let annotations = object.members.count { Self.knownAnnotations.contains($0.name.exact) }
        if known + annotations < object.members.count || keywords[.defs]?.members.isEmpty == false {
            shape.keywords.entries.removeAll { newer.contains($0.keyword) }
        }
    }

    /// Every entry of `type` takes the keywords of its type.
    private func legacyParts(_ keywords: Keywords, of object: Value.Object) -> [Shape] {
        if let text = keywords[.ref], let reference = part(.ref, text, of: object) { return [reference] }
        var parts = keywords[.type].flatMap { part(.type, $0, of: object) }.map { [$0] } ?? []
        for (keyword, value) in keywords.entries where keyword != .type {
            guard let next = part(keyword, value, of: object) else { continue }
            if parts.isEmpty || !absorb(next, intoUnion: &parts[0]) { merge(next, into: &parts) }
        }
        return parts
    }

    /// A list of types takes the keywords of its types only until a keyword of another kind appears.
    private func modernParts(_ keywords: Keywords, of object: Value.Object) -> [Shape] {
        let entries = keywords.entries.sorted {
            Self.rank($0.keyword, in: object) < Self.rank($1.keyword, in: object)
        }
        var (parts, isMixed) = ([Shape](), false)
        for (keyword, value) in entries {
            switch keyword {
            case .dependencies, .then, .else, .minContains, .maxContains: continue
            case .properties where value.members.isEmpty, .patternProperties where value.members.isEmpty:
                continue
            case .format, .readOnly, .writeOnly:
                if value.bool != false { isMixed = true }
                continue
            default: break
            }
            guard var next = part(keyword, value, of: object) else { continue }
            if keyword == .contains {
                next.keywords.entries.append((.minContains, keywords[.minContains] ?? .number(Decimal(1))))
                next.keywords.entries += entries.filter { $0.keyword == .maxContains }
            }
            if parts.count == 1, !isMixed {
                if absorb(next, intoUnion: &parts[0]) { continue }
                if absorb(parts[0], intoUnion: &next) { parts = [] }
            }
            merge(next, into: &parts)
        }
        return parts
    }

    /// Confluent visits most keywords in the order of a Java `HashMap`, not in that of the text.
    private static func rank(_ keyword: Keyword, in object: Value.Object) -> Int {
        var buckets = 16
        while object.members.count > buckets / 4 * 3 { buckets *= 2 }
        let last: [Keyword] = [.properties, .patternProperties, .unevaluatedItems, .unevaluatedProperties]
        if let index = last.firstIndex(of: keyword) { return buckets + index }
        let hash: UInt32 = keyword.name.utf8.reduce(0) { $0 &* 31 &+ UInt32($1) }
        return Int(hash ^ hash >> 16) % buckets
    }

    private func part(_ keyword: Keyword, _ value: Value, of object: Value.Object) -> Shape? {
        let own = Keywords(entries: [(keyword, value)])
        switch keyword {
        case .ref, .dynamicRef:
            return Shape(kind: .reference, keywords: own, target: program.targets[object.id])
        case .enum: return Shape(kind: .enumeration, keywords: own)
        case .const: return Shape(kind: .constant, keywords: own)
        case .not: return Shape(kind: .negation, keywords: own)
        case .if, .then, .else: return Shape(kind: .conditional, keywords: own)
        case .allOf, .anyOf, .oneOf:
            // In later drafts, an implied allOf dissolves into the combination around it, even into a union.
            let parts = (value.array ?? []).map(shape(of:)).flatMap {
                isModern && $0.isImplied && $0.combinator == .allOf ? $0.parts : [$0]
            }
            return Shape(kind: .combination(keyword), keywords: own, parts: parts)
        case .type:
            guard let names = value.array else {
                return value.string.flatMap(ValueType.init).map {
                    Shape(kind: .typed($0 == .integer ? .number : $0), keywords: own)
                }
            }
            var seen: Set<String?> = [nil]
            let parts = names.filter { seen.insert($0.string).inserted }.compactMap {
                part(.type, $0, of: object)
            }
            return Shape(kind: .combination(.anyOf), keywords: own, parts: parts, isImplied: true)
        default: return keyword.constrainedType.map { Shape(kind: .typed($0), keywords: own) }
        }
    }

    private func absorb(_ part: Shape, intoUnion union: inout Shape) -> Bool {
        guard union.isImplied else { return false }
        let takers = union.parts.indices.filter { union.parts[$0].kind == part.kind }
        for index in takers.prefix(isModern ? 1 : .max) {
            union.parts[index].keywords.entries += part.keywords.entries
        }
        if !takers.isEmpty { union.keywords.entries += part.keywords.entries }
        return !takers.isEmpty
    }

    private func merge(_ part: Shape, into parts: inout [Shape]) {
        guard part.combinator == nil, let index = parts.firstIndex(where: { $0.kind == part.kind }) else {
            return parts.append(part)
        }
        parts[index].keywords.entries += part.keywords.entries
    }

    private func finished(_ unfinished: Shape) -> Shape {
        var shape = unfinished
        if shape.isImplied, shape.combinator == .anyOf { shape.parts = shape.parts.map(finished) }
        lastID += 1
        shape.id = lastID
        shape.weight = shape.parts.count
        for (keyword, value) in shape.keywords.entries {
            shape.digest &+= digest((keyword.name, value))
            switch keyword {
            case .enum, .const: shape.weight += value.identity.text.utf8.count / 2
            default: shape.weight += Self.weight(of: value, levels: 2)
            }
        }
        steps += 10 + shape.weight
        return shape
    }

    private static func weight(of value: Value, levels: Int) -> Int {
        var sum = 1 + (value.string?.utf8.count ?? value.number?.digitCount ?? 0) / 16
        guard levels > 0 else { return sum }
        for item in value.array ?? [] { sum += weight(of: item, levels: levels - 1) }
        for (name, member) in value.members {
            sum += 1 + name.utf8.count / 16 + weight(of: member, levels: levels - 1)
        }
        return sum
    }

    private func digest(_ member: Value.Member) -> Int {
        if isModern, member.name == "default", member.value.type == .null { return 0 }
        return [member.name.exact.hashValue, digest(member.value)].hashValue
    }

    private func digest(_ value: Value) -> Int {
        steps += 1
        guard let object = value.object else {
            return value.array?.map { digest($0) }.hashValue ?? value.text(.display).exact.hashValue
        }
        if let known = digests[object.id] { return known }
        let sum = object.members.reduce(0) { $0 &+ digest($1) }
        digests[object.id] = sum
        return sum
    }
}
