import SchemaModel

/// Checks binary payloads against a flat table of the schema. It allocates only to report a violation.
///
/// Values without bytes are skipped, so a payload takes at most one step per byte and level.
struct PayloadValidator {
    /// One use of a type. The entries for its fields, branches or elements are adjacent in the table.
    private struct Entry {
        let kind: TypeKind
        let firstChild: Int32
        /// Of children, of an enum's symbols, or of a fixed's bytes.
        let count: Int32
    }

    /// The first entry is the root.
    private let entries: [Entry]
    /// For each entry. Empty unless it is a field.
    private let fieldNames: [String]

    init(_ graph: TypeGraph) {
        var (uses, names) = ([graph.root], [""])
        var entryOfType: [Entry] = []
        let isEmpty = Self.emptyTypes(of: graph)
        for (index, type) in graph.types.enumerated() {
            let fields = type.fields.filter { !isEmpty[$0.type] }
            let count = max(type.children.count, fields.count, type.symbols.count, type.fixedSize)
            entryOfType.append(
                Entry(
                    kind: isEmpty[index] ? .null : type.kind, firstChild: Int32(uses.count),
                    count: Int32(count)))
            uses += type.children + fields.map(\.type)
            names += type.children.map { _ in "" } + fields.map(\.name)
        }
        entries = uses.map { entryOfType[$0] }
        fieldNames = names
    }

    var reservedBytes: Int { entries.heapBytes + fieldNames.heapBytes }

    /// Whether each type's encoding has no bytes: null, a fixed of size 0, or a record of such types.
    private static func emptyTypes(of graph: TypeGraph) -> [Bool] {
        var unsettled: [Int] = graph.types.map {
            switch $0.kind {
            case .null, .fixed, .record: $0.fields.count + $0.fixedSize
            default: 1
            }
        }
        var users = [[Int]](repeating: [], count: unsettled.count)
        for (index, type) in graph.types.enumerated() {
            for field in type.fields { users[field.type].append(index) }
        }
        var open = unsettled.indices.filter { unsettled[$0] == 0 }
        while let empty = open.popLast() {
            for user in users[empty] {
                unsettled[user] -= 1
                if unsettled[user] == 0 { open.append(user) }
            }
        }
        return unsettled.map { $0 == 0 }
    }

    func validate(_ payload: UnsafeRawBufferPointer, budget: inout WorkBudget) throws(Violation) {
        var reader = BinaryReader(payload)
        try value(entries[0], &reader, &budget, depth: 0)
        guard reader.remaining == 0 else { throw .extraBytes }
    }

    /// Inlined so that only records, arrays and maps cost a call. Those calls take and return the reader by
    /// value, which keeps it in registers.
    @inline(__always)
    private func value(
        _ declared: Entry, _ reader: inout BinaryReader, _ budget: inout WorkBudget, depth: Int
    ) throws(Violation) {
        var entry = declared
        while true {
            switch entry.kind {
            case .null: break
            case .boolean: _ = try reader.boolean()
            case .int: _ = try reader.int()
            case .long: _ = try reader.long()
            case .float: _ = try reader.take(4)
            case .double: _ = try reader.take(8)
            case .bytes: _ = try reader.bytes()
            case .string: _ = try reader.string()
            case .fixed: _ = try reader.take(Int(entry.count))
            case .enum: _ = try reader.symbol(of: Int(entry.count))
            case .record: reader = try record(entry, reader, &budget, depth: depth + 1)
            case .array, .map: reader = try collection(entry, reader, &budget, depth: depth + 1)
            case .union:
                entry = entries[try Int(entry.firstChild) + reader.branch(of: Int(entry.count))]
                continue
            }
            return
        }
    }

    @inline(never)
    private func record(_ entry: Entry, _ start: BinaryReader, _ budget: inout WorkBudget, depth: Int)
        throws(Violation) -> BinaryReader
    {
        guard depth <= SchemaLimits.depth else { throw .tooDeep }
        guard budget.spend(Int(entry.count)) else { throw .tooComplex }
        var reader = start
        for field in Int(entry.firstChild)..<Int(entry.firstChild + entry.count) {
            do {
                try value(entries[field], &reader, &budget, depth: depth)
            } catch {
                throw error.inside(field: fieldNames[field])
            }
        }
        return reader
    }

    @inline(never)
    private func collection(_ entry: Entry, _ start: BinaryReader, _ budget: inout WorkBudget, depth: Int)
        throws(Violation) -> BinaryReader
    {
        guard depth <= SchemaLimits.depth else { throw .tooDeep }
        let element = entries[Int(entry.firstChild)]
        let hasBytes = if case (.array, .null) = (entry.kind, element.kind) { false } else { true }
        var (reader, index) = (start, 0)
        while let block = try reader.block() {
            let blockStart = reader.position
            for _ in 0..<(hasBytes ? block.count : 0) {
                guard budget.spend() else { throw .tooComplex }
                var key: UnsafeRawBufferPointer?
                do {
                    if case .map = entry.kind { key = try reader.string() }
                    try value(element, &reader, &budget, depth: depth)
                } catch {
                    guard let key else { throw error.inside(index: index) }
                    throw error.inside(field: String(decoding: key, as: UTF8.self))
                }
                index += 1
            }
            if let size = block.size, size != reader.position - blockStart {
                throw Violation("block size does not match its elements")
            }
        }
        return reader
    }
}
