import JSONValues
import SchemaModel
import Vocabulary

/// Converts Avro's JSON encoding to a binary payload. Logical types take the forms of `LogicalType`. It also accepts a
/// union's value without the object that names its branch, and records that omit fields with defaults.
struct PayloadEncoder {
    /// A type's use for one array or object.
    private struct Use: Hashable {
        let type: Int
        let content: UnsafeRawPointer

        /// The address of the elements identifies a value, since the input and the schema outlive the encoder.
        init?(of type: Int, for value: JSON) {
            let address =
                value.array?.withUnsafeBufferPointer { UnsafeRawPointer($0.baseAddress) }
                ?? value.members.withUnsafeBufferPointer { UnsafeRawPointer($0.baseAddress) }
            guard let address, value.items.count + value.members.count > 0 else { return nil }
            (self.type, content) = (type, address)
        }
    }

    private struct Default: Hashable {
        let record: Int
        let position: Int
        let depth: Int
    }

    private typealias Branch = (position: Int, content: JSON, isNamed: Bool)

    private let graph: TypeGraph
    private var budget: WorkBudget
    private var output: [UInt8] = []
    private var depth: Int = 0
    /// A default never names a branch, may have unknown fields, and has no logical types.
    private var isInDefault: Bool = false
    /// While true, the output will be discarded.
    private var isTrying: Bool = false
    /// Without these two, nested unions and nested defaults would take exponential time.
    private var choices: [Use: Result<Branch, Violation>] = [:]
    private var defaults: [Default: Result<[UInt8], Violation>] = [:]

    static func encode(_ text: [UInt8], graph: TypeGraph, isRawBytes: Bool) throws(Violation) -> [UInt8] {
        let json = try JSON(payload: text)
        var encoder = PayloadEncoder(graph: graph, budget: WorkBudget(payloadBytes: text.count))
        defer { withExtendedLifetime(json) {} }
        if isRawBytes, let string = try encoder.underlying(json, of: graph.root).string {
            return try encoder.latin1(string)
        }
        try encoder.write(json, as: graph.root)
        return encoder.output
    }

    private mutating func underlying(_ value: JSON, of type: Int) throws(Violation) -> JSON {
        guard !isInDefault, let logicalType = graph[type].logicalType else { return value }
        try spend((value.string ?? "").utf8.count / 4)
        return try logicalType.encode(value, as: graph[type], budget: &budget)
    }

    private mutating func write(_ given: JSON, as type: Int) throws(Violation) {
        let value = try underlying(given, of: type)
        let (kind, text) = (graph[type].kind, value.string ?? "")
        try spend(1 + text.utf8.count / 16)
        guard kind.hasShape(of: value) else { throw Violation("expected \(graph[type].summary)") }
        switch kind {
        case .null: break
        case .boolean: output.append(value.isTrue ? 1 : 0)
        case .int, .long:
            guard let number = value.exactInteger, kind == .long || Int32(exactly: number) != nil else {
                throw .integerRange
            }
            output.append(avroLong: Int(number))
        case .float:
            let bits = try value.rounded(to: Float.self, isDefault: isInDefault).bitPattern
            output += withUnsafeBytes(of: bits.littleEndian, Array.init)
        case .double:
            let bits = try value.rounded(to: Double.self, isDefault: isInDefault).bitPattern
            output += withUnsafeBytes(of: bits.littleEndian, Array.init)
        case .string: output.append(avroBytes: Array(text.utf8))
        case .bytes: output.append(avroBytes: try latin1(text))
        case .fixed:
            let bytes = try latin1(text)
            guard bytes.count == graph[type].fixedSize else {
                throw Violation("expected a length of \(graph[type].fixedSize)")
            }
            output += bytes
        case .enum:
            guard let position = graph[type].positions[text] else {
                throw Violation("not a symbol of \(graph[type].summary)")
            }
            output.append(avroLong: position)
        case .union: try write(value, union: type)
        case .record, .array, .map:
            guard depth < SchemaLimits.depth else { throw .tooDeep }
            depth += 1
            defer { depth -= 1 }
            if kind == .record {
                try write(value.members, record: type)
            } else {
                try write(collection: value, of: graph[type].children[0])
            }
        }
        guard output.count <= SchemaLimits.decodedBytes else { throw .tooLarge }
    }

    private mutating func write(collection: JSON, of element: Int) throws(Violation) {
        let count = collection.array?.count ?? collection.members.count
        if count > 0 { output.append(avroLong: count) }
        for (index, item) in collection.items.enumerated() {
            do { try write(item, as: element) } catch { throw error.inside(index: index) }
        }
        for (key, item) in collection.members {
            try spend(key.utf8.count / 16)
            output.append(avroBytes: Array(key.utf8))
            do { try write(item, as: element) } catch { throw error.inside(field: key) }
        }
        output.append(avroLong: 0)
    }

    private mutating func write(_ members: [(String, JSON)], record type: Int) throws(Violation) {
        let fields: [AvroField] = graph[type].fields
        try spend(fields.count / 8)
        var values = [JSON?](repeating: nil, count: fields.count)
        for (name, value) in members {
            try spend(1 + name.utf8.count / 16)
            if let position = graph[type].positions[name] {
                values[position] = value
            } else if !isInDefault {
                throw Violation("not a field of \(graph[type].summary)").inside(field: name)
            }
        }
        for position in fields.indices {
            do {
                if let value = values[position] {
                    try write(value, as: fields[position].type)
                } else {
                    let key: Default = Default(record: type, position: position, depth: depth)
                    try write(default: fields[position].defaultValue, as: fields[position].type, key)
                }
            } catch {
                throw error.inside(field: fields[position].name)
            }
        }
    }

    private mutating func write(default value: JSON?, as type: Int, _ key: Default) throws(Violation) {
        guard let value else { throw Violation("missing, and has no default") }
        if case .null = value,
            let branch = graph[type].children.firstIndex(where: { graph[$0].kind == .null }),
            graph[type].kind == .union
        {
            return output.append(avroLong: branch)
        }
        if let known = try defaults[key]?.get() {
            if !isTrying { output += known }
            guard output.count <= SchemaLimits.decodedBytes else { throw .tooLarge }
            return
        }
        let (start, outer) = (output.count, (isInDefault, isTrying))
        (isInDefault, isTrying) = (true, false)
        defer { (isInDefault, isTrying) = outer }
        do { try write(value, as: type) } catch {
            defaults[key] = .failure(error)
            throw error
        }
        // A short default is written faster than it is stored.
        if output.count - start < 16, graph[type].children.isEmpty, graph[type].kind != .record { return }
        try spend(16 + (output.count - start) / 4)  // Limits the size of `defaults`.
        defaults[key] = .success(Array(output[start...]))
    }

    private mutating func write(_ value: JSON, union: Int) throws(Violation) {
        let (branches, use) = (graph[union].children, Use(of: union, for: value))
        let choice: Result<Branch, Violation>
        if let use, let known = choices[use] {
            choice = known
        } else {
            let candidates = try candidates(for: value, among: branches)
            if candidates.count == 1 { return try write(candidates[0], of: branches) }
            choice = try firstMatch(among: candidates, of: branches)
            if let use {
                try spend(32)  // Limits the size of `choices`.
                choices[use] = choice
            }
        }
        let branch = try choice.get()
        if !isTrying { try write(branch, of: branches) }
    }

    private mutating func write(_ branch: Branch, of branches: [Int]) throws(Violation) {
        output.append(avroLong: branch.position)
        try write(branch.content, as: branches[branch.position])
    }

    /// Throws only at a limit, which must not select a later branch.
    private mutating func firstMatch(among candidates: [Branch], of branches: [Int]) throws(Violation)
        -> Result<Branch, Violation>
    {
        let (start, wasTrying) = (output.count, isTrying)
        isTrying = true
        defer { isTrying = wasTrying }
        var firstFailure: Violation?
        var match: Branch?
        for candidate in candidates {
            let type = graph[branches[candidate.position]]
            let matched = match.map { graph[branches[$0.position]] }
            if let matched, matched.kind != type.kind { continue }
            defer { output.removeLast(output.count - start) }
            do { try write(candidate, of: branches) } catch {
                if error.isOverLimit { throw error }
                try spend(2)
                firstFailure = firstFailure ?? error
                continue
            }
            // Named types that look alike, such as two events with the same fields, mean different things.
            if let matched {
                return .failure(
                    Violation(
                        "matches both \(matched.summary) and \(type.summary); name the branch, as in {\"NAME\": VALUE}"
                    ))
            }
            if isInDefault || candidate.isNamed || !type.kind.isNamed { return .success(candidate) }
            match = candidate
        }
        return match.map { .success($0) }
            ?? .failure(firstFailure ?? Violation("matches no branch of the union"))
    }

    /// The branches to try, best first.
    private mutating func candidates(for value: JSON, among branches: [Int]) throws(Violation) -> [Branch] {
        try spend(1 + branches.count / 4)
        let logicalTypes = branches.map { isInDefault ? nil : graph[$0].logicalType }
        var candidates: [Branch] = branches.indices.filter {
            logicalTypes[$0]?.hasShape(of: value) ?? graph[branches[$0]].kind.hasShape(of: value)
        }.map { ($0, value, false) }
        if isInDefault { return candidates }
        let ranks = branches.map { graph[$0].logicalType == nil ? graph[$0].kind.rank : 0 }
        candidates.sort { ranks[$0.position] < ranks[$1.position] }
        if value.members.count == 1, let (name, content) = value.members.first,
            let position = branches.firstIndex(where: { graph[$0].name.full.exact == name.exact })
        {
            candidates.insert((position, content, true), at: 0)
        }
        return candidates
    }

    private func latin1(_ text: String) throws(Violation) -> [UInt8] {
        guard text.unicodeScalars.allSatisfy({ $0.value <= 0xFF }) else {
            throw Violation("each byte must be a character from U+0000 to U+00FF")
        }
        return text.unicodeScalars.map { UInt8($0.value) }
    }

    private mutating func spend(_ steps: Int) throws(Violation) {
        guard budget.spend(steps) else { throw .tooComplex }
    }
}

extension TypeKind {
    fileprivate func hasShape(of value: JSON) -> Bool {
        switch (self, value) {
        case (.union, _), (.null, .null), (.boolean, .bool), (.array, .array), (.map, .object),
            (.record, .object):
            true
        case (.string, .string), (.bytes, .string), (.fixed, .string), (.enum, .string): true
        case (.int, .int), (.long, .int): true
        case (.int, .bigInteger(let text)), (.long, .bigInteger(let text)):
            value.exactInteger != nil || text.utf8.dropFirst().allSatisfy { $0 &- 0x30 < 10 }
        // The schema's parser may have rounded a larger default.
        case (.int, .number(let number)), (.long, .number(let number)):
            value.integer != nil && number.magnitude < 0x1p53
        case (.float, _), (.double, _): value.floatingPoint != nil
        default: false
        }
    }

    /// Branches that reinterpret or round a value are tried last.
    fileprivate var rank: Int {
        switch self {
        case .bytes, .fixed: 1
        case .double: 2
        case .float: 3
        default: 0
        }
    }
}
