import JSONValues
import SchemaModel
import Vocabulary

/// Converts Avro's JSON encoding to a binary payload. It also accepts a union's value without the object that
/// names its branch, and records that omit fields with defaults.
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

    private typealias Branch = (position: Int, content: JSON)

    private let graph: TypeGraph
    private var budget: WorkBudget
    private var output: [UInt8] = []
    private var depth: Int = 0
    /// A default never names a branch, and may have unknown fields.
    private var isInDefault: Bool = false
    /// While true, the output will be discarded.
    private var isTrying: Bool = false
    /// Without these two, nested unions and nested defaults would take exponential time.
    private var choices: [Use: Result<Branch, Violation>] = [:]
    private var defaults: [Default: Result<[UInt8], Violation>] = [:]

    static func encode(_ text: [UInt8], graph: TypeGraph, isRawBytes: Bool) throws(Violation) -> [UInt8] {
        let json: JSON
        do {
            // A union's object can enclose each level, and the innermost value.
            json = try JSON.parseLeniently(text, depthMax: 2 * SchemaLimits.depth + 1)
        } catch {
            let reason = "the JSON has \(error.reason) at line \(error.line), column \(error.column)"
            throw error.isOverLimit ? Violation(overLimit: reason) : Violation(reason)
        }
        var encoder = PayloadEncoder(graph: graph, budget: WorkBudget(payloadBytes: text.count))
        defer { withExtendedLifetime(json) {} }
        if isRawBytes, let string = json.string { return try encoder.latin1(string) }
        try encoder.write(json, as: graph.root)
        return encoder.output
    }

    private mutating func write(_ value: JSON, as type: Int) throws(Violation) {
        let (kind, text) = (graph[type].kind, value.string ?? "")
        try spend(1 + text.utf8.count / 16)
        guard kind.hasShape(of: value) else { throw Violation("expected \(graph[type].summary)") }
        switch kind {
        case .null: break
        case .boolean: output.append(value.isTrue ? 1 : 0)
        case .int, .long:
            guard let number = value.integer, kind == .long || Int32(exactly: number) != nil else {
                throw .integerRange
            }
            write(long: Int(number))
        case .float, .double:
            guard let number = value.floatingPoint,
                kind == .double || Float(number).isFinite == number.isFinite
            else {
                throw Violation("number out of range")
            }
            let bits = kind == .double ? number.bitPattern : UInt64(Float(number).bitPattern)
            for byte in 0..<(kind == .double ? 8 : 4) {
                output.append(UInt8(truncatingIfNeeded: bits >> (8 * byte)))
            }
        case .string: write(bytes: Array(text.utf8))
        case .bytes: write(bytes: try latin1(text))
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
            write(long: position)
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
        if count > 0 { write(long: count) }
        for (index, item) in collection.items.enumerated() {
            do { try write(item, as: element) } catch { throw error.inside(index: index) }
        }
        for (key, item) in collection.members {
            try spend(key.utf8.count / 16)
            write(bytes: Array(key.utf8))
            do { try write(item, as: element) } catch { throw error.inside(field: key) }
        }
        write(long: 0)
    }

    private mutating func write(_ members: [(String, JSON)], record type: Int) throws(Violation) {
        let record = graph[type]
        try spend(record.fields.count / 8)
        var values = [JSON?](repeating: nil, count: record.fields.count)
        for (name, value) in members {
            try spend(1 + name.utf8.count / 16)
            if let position = record.positions[name] {
                values[position] = value
            } else if !isInDefault {
                throw Violation("not a field of \(record.summary)").inside(field: name)
            }
        }
        for (position, field) in record.fields.enumerated() {
            do {
                if let value = values[position] {
                    try write(value, as: field.type)
                } else {
                    try write(defaultOf: field, Default(record: type, position: position, depth: depth))
                }
            } catch {
                throw error.inside(field: field.name)
            }
        }
    }

    private mutating func write(defaultOf field: AvroField, _ key: Default) throws(Violation) {
        guard let value = field.defaultValue else { throw Violation("missing, and has no default") }
        if let known = try defaults[key]?.get() {
            if !isTrying { output += known }
            guard output.count <= SchemaLimits.decodedBytes else { throw .tooLarge }
            return
        }
        let (start, outer) = (output.count, (isInDefault, isTrying))
        (isInDefault, isTrying) = (true, false)
        defer { (isInDefault, isTrying) = outer }
        do { try write(value, as: field.type) } catch {
            defaults[key] = .failure(error)
            throw error
        }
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
        write(long: branch.position)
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
        for candidate in candidates {
            defer { output.removeLast(output.count - start) }
            do {
                try write(candidate, of: branches)
                return .success(candidate)
            } catch {
                if error.isOverLimit { throw error }
                try spend(2)
                firstFailure = firstFailure ?? error
            }
        }
        return .failure(firstFailure ?? Violation("matches no branch of the union"))
    }

    /// The branches to try, best first.
    private mutating func candidates(for value: JSON, among branches: [Int]) throws(Violation) -> [Branch] {
        try spend(1 + branches.count / 4)
        let kinds = branches.map { graph[$0].kind }
        var candidates = kinds.indices.filter { kinds[$0].hasShape(of: value) }.map {
            (position: $0, content: value)
        }
        if isInDefault { return candidates }
        candidates.sort { kinds[$0.position].rank < kinds[$1.position].rank }
        if value.members.count == 1, let (name, content) = value.members.first,
            let position = branches.firstIndex(where: { graph[$0].name.full.exact == name.exact })
        {
            candidates.insert((position, content), at: 0)
        }
        return candidates
    }

    private mutating func write(long: Int) {
        var rest = UInt(bitPattern: (long << 1) ^ (long >> 63))
        while rest >= 0x80 {
            output.append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        output.append(UInt8(rest))
    }

    private mutating func write(bytes: [UInt8]) {
        write(long: bytes.count)
        output += bytes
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
        case (.int, .int), (.long, .int), (.int, .bigInteger), (.long, .bigInteger): true
        // The JSON parser may have rounded a larger number.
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
