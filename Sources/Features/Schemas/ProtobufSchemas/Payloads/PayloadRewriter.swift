import SchemaModel
import Vocabulary

/// Re-encodes a message so that each field occurs once, in order, with numbers packed and map entries complete.
///
/// libprotobuf's JSON converter streams, so it needs that form. It also has no limit on its output or on nested `Any`
/// values; this walk enforces both.
struct PayloadRewriter {
    enum Destination { case converter, wire }

    private let types: ConverterTypes
    /// It changes for the contents of an `Any`.
    private var table: WireTable
    private let destination: Destination
    /// A step is about one byte of JSON.
    private var budget: WorkBudget = WorkBudget(steps: SchemaLimits.decodedBytes)
    private var costs: [ObjectIdentifier: [Int: (field: Int, value: Int)]] = [:]

    init(types: ConverterTypes, table: WireTable, for destination: Destination) {
        (self.types, self.table, self.destination) = (types, table, destination)
    }

    mutating func rewrite(_ raw: RawMessage, as message: Int, depth: Int = 0) throws(Violation) -> [UInt8] {
        guard depth < SchemaLimits.depth else { throw .tooDeep }
        let type = table.types[message].type
        if type.fullName == ".google.protobuf.Any" && !types.isRedefined(type.fullName) {
            return try rewriteAny(raw, depth: depth)
        }
        guard !type.isMessageSet || raw.entries.isEmpty else {
            throw Violation("a MessageSet cannot be shown as JSON")
        }
        var entries = currentEntries(raw, of: message)
        if table.isMapEntry(message) {
            for slot in table.messages[message].slots.prefix(2) where entries[slot] == nil {
                entries[slot] = [zero(slot)]
            }
        }
        if type.fullName == ".google.protobuf.Value" && entries.isEmpty && !types.isRedefined(type.fullName) {
            let null = table.messages[message].slots.lowerBound
            entries[null] = [zero(null)]
        }
        var output: [UInt8] = []
        for slot in entries.keys.sorted() {
            // The converter searches a message's fields linearly.
            try spend(table.messages[message].slots.count / 16)
            do {
                try append(entries[slot, default: []], slot: slot, to: &output, depth: depth)
            } catch {
                throw error.inside(field: table.declaration(slot).key)
            }
        }
        return output
    }

    /// By slot, without unknown extensions and the members of a oneof that a later member replaces.
    private func currentEntries(_ raw: RawMessage, of message: Int) -> [Int: [RawMessage.Entry]] {
        var entries: [Int: [RawMessage.Entry]] = [:]
        var chosen: [Int: Int] = [:]
        for entry in raw.entries {
            guard let slot = table.slotIndex(number: entry.number, in: table.messages[message]) else {
                continue
            }
            if let oneof = table.declaration(slot).field.oneof,
                let earlier = chosen.updateValue(slot, forKey: oneof), earlier != slot
            {
                entries[earlier] = nil
            }
            entries[slot, default: []].append(entry)
        }
        return entries
    }

    private mutating func append(
        _ entries: [RawMessage.Entry], slot index: Int, to output: inout [UInt8], depth: Int
    ) throws(Violation) {
        let slot = table.slots[index]
        let cost = try cost(of: index)
        try spend(cost.field + entries.count * cost.value)
        if slot.kind.hasFields {
            var values =
                slot.isRepeated ? entries.map { RawMessage($0.bytes) } : [RawMessage(merging: entries)]
            if table.isMapEntry(slot.message) {
                let absent = zero(table.messages[slot.message].slots.lowerBound)
                var keys: Set<ArraySlice<UInt8>> = []
                values = values.reversed().filter { keys.insert(($0[1] ?? absent).bytes).inserted }.reversed()
            }
            for value in values {
                let bytes = try rewrite(value, as: slot.message, depth: depth + 1)
                output.appendField(slot.number, destination == .wire ? slot.wireType : .delimited, bytes[...])
            }
        } else if slot.isRepeated && slot.kind.isPackable {
            let bytes = entries.flatMap(\.bytes)
            try spend(bytes.count * cost.value)
            if !bytes.isEmpty { output.appendField(slot.number, .delimited, bytes[...]) }
        } else {
            for entry in entries.suffix(slot.isRepeated ? entries.count : 1) {
                try spend(entry.bytes.count)
                guard !slot.isUnchecked || entry.type == .delimited else {
                    throw Violation(
                        "the value cannot be shown as JSON, because the schema does not determine its type")
                }
                // The converter would drop the invalid bytes.
                if slot.kind == .string && !slot.checksUTF8
                    && String(validating: entry.bytes, as: UTF8.self) == nil
                {
                    throw Violation("the string cannot be shown as JSON, because it is not UTF-8")
                }
                output.appendField(slot.number, entry.type, entry.bytes)
            }
        }
    }

    private mutating func rewriteAny(_ raw: RawMessage, depth: Int) throws(Violation) -> [UInt8] {
        let (url, value) = (raw[1]?.bytes ?? [], raw[2]?.bytes ?? [])
        if url.isEmpty && value.isEmpty { return [] }
        let name = url[(url.lastIndex(of: UInt8(ascii: "/")).map { $0 + 1 } ?? url.startIndex)...]
        guard let type = types.symbols.message("." + String(decoding: name, as: UTF8.self)) else {
            throw Violation("the Any holds a type that the schema neither declares nor imports")
        }
        try spend(url.count)
        let (outer, (inner, message)) = (table, try types.row(of: type))
        table = inner
        defer { table = outer }
        if destination == .converter { try PayloadValidator(inner).validate(value, as: message) }
        let contents = try rewrite(RawMessage(value), as: message, depth: depth + 1)
        if destination == .wire { try PayloadValidator(inner).validate(contents[...], as: message) }
        var output: [UInt8] = []
        output.appendField(1, .delimited, url)
        output.append(2, bytes: contents)
        return output
    }

    private func zero(_ index: Int) -> RawMessage.Entry {
        let slot = table.slots[index]
        let count =
            switch slot.wireType {
            case .varint: 1
            case .fixed32: 4
            case .fixed64: 8
            default: 0
            }
        return RawMessage.Entry(
            number: slot.number, type: slot.kind.wireType, bytes: ArraySlice(repeating: 0, count: count))
    }

    /// The steps for a field's name, and for each of its values.
    private mutating func cost(of slot: Int) throws(Violation) -> (field: Int, value: Int) {
        if let known = costs[ObjectIdentifier(table)]?[slot] { return known }
        let (key, field) = table.declaration(slot)
        if destination == .converter { types.names?.insert(key.exact) }
        var cost = (field: key.utf8.count + 3, value: 2)
        if let option = field.options.last, option.path[0].name == "json_name",
            case .string(let name) = option.value
        {
            cost.field = name.count + 3
        }
        if let values = types.symbols.enumeration(field.type.full)?.values {
            try spend(values.count)
            cost.value += values.reduce(0) { max($0, $1.name.utf8.count) } + values.count / 16
        }
        costs[ObjectIdentifier(table), default: [:]][slot] = cost
        return cost
    }

    private mutating func spend(_ steps: Int) throws(Violation) {
        guard budget.spend(steps) else { throw .tooLarge }
    }
}

extension Violation {
    static var tooLarge: Violation {
        Violation(
            overLimit:
                "converting the message to or from JSON takes more than \(SchemaLimits.decodedBytes) bytes or steps"
        )
    }
}
