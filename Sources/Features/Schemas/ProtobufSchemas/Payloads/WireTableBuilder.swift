import SchemaModel

/// Collects the rows of a `WireTable` for the messages that its roots reach, and notes what cannot be checked.
struct WireTableBuilder {
    private typealias Member = (field: Field, importName: String?, source: WireTable.Source)

    private(set) var types: [DeclaredMessage] = []
    private(set) var messages: [WireTable.Message] = []
    private(set) var slots: [WireTable.Slot] = []
    private(set) var sources: [WireTable.Source] = []
    private(set) var ranges: [ClosedRange<Int>] = []
    private(set) var unenforced: [String] = []
    private let symbols: SymbolTable
    private(set) var indexes: [ObjectIdentifier: Int] = [:]
    private var enumValues: [String: Range<Int>] = [:]

    init(roots: [DeclaredMessage], symbols: SymbolTable) {
        self.symbols = symbols
        for root in roots { _ = index(of: root) }
        while messages.count < types.count { add(types[messages.count]) }
    }

    private mutating func index(of message: DeclaredMessage) -> Int {
        if let known = indexes[ObjectIdentifier(message)] { return known }
        indexes[ObjectIdentifier(message)] = types.count
        types.append(message)
        return types.count - 1
    }

    private mutating func add(_ message: DeclaredMessage) {
        let (type, start) = (message.type, slots.count)
        var open = type.extensionRanges.flatMap(\.ranges)
        var requiredCount = 0
        if type.isMessageSet {
            note(
                "the contents of \(type.fullName.dropFirst()) are not checked, because it is a MessageSet",
                type.location, message.importName)
            open = [NumberRange(first: 1, last: Field.numberMax)]
        }
        for members in type.isMessageSet ? [] : membersByNumber(of: message) {
            let (field, importName, source) = members[0]
            let obstacle = obstacle(members)
            if let obstacle {
                note(
                    "field \(field.name) of \(type.fullName.dropFirst()) is not checked, because \(obstacle)",
                    field.type.location, importName)
            }
            guard field.hasValidNumber else { continue }
            var slot = obstacle == nil ? slot(for: field) : WireTable.Slot(unchecked: field)
            if field.isRequired && obstacle == nil {
                slot.requiredIndex = Int32(requiredCount)
                requiredCount += 1
            }
            slots.append(slot)
            sources.append(source)
        }
        messages.append(
            .init(slots: start..<slots.count, extensionRanges: store(open), requiredCount: requiredCount))
    }

    private func membersByNumber(of message: DeclaredMessage) -> [[Member]] {
        var byNumber: [Int: [Member]] = [:]
        for (position, field) in message.type.fields.enumerated() {
            byNumber[field.number, default: []].append((field, message.importName, .field(message, position)))
        }
        let isExtended = symbols.message(message.type.fullName) === message
        for added in isExtended ? symbols.extensions(of: message.type.fullName) : [] {
            byNumber[added.field.number, default: []].append(
                (added.field, added.importName, .extended(added)))
        }
        return byNumber.keys.sorted().compactMap { byNumber[$0] }
    }

    /// Why the fields with one number cannot be checked.
    private func obstacle(_ members: [Member]) -> String? {
        let field = members[0].field
        if !field.hasValidNumber { return "its number is not between 1 and \(Field.numberMax)" }
        for (other, _, _) in members.dropFirst()
        where (other.wireKind, other.type.full, other.label) != (field.wireKind, field.type.full, field.label)
        {
            return "field \(other.name) has the same number"
        }
        if field.isUnresolved { return "its type \(field.type.written) is not defined" }
        guard field.type.isResolved else { return nil }
        let isClear =
            !symbols.isAmbiguous(field.type.full)
            && symbols.type(field.type.full)?.kind.hasFields == field.kind.hasFields
        return isClear ? nil : "its type \(field.type.written) is defined twice"
    }

    private mutating func slot(for field: Field) -> WireTable.Slot {
        var slot = WireTable.Slot(
            number: field.number, kind: field.wireKind, wireType: field.wireKind.wireType,
            isRepeated: field.label == .repeated, checksUTF8: field.kind == .string && field.checksUTF8)
        if let message = symbols.message(field.type.full) {
            slot.message = index(of: message)
        } else if let type = symbols.enumeration(field.type.full), type.isClosed {
            slot.enumValues =
                enumValues[type.fullName]
                ?? store(type.values.map { NumberRange(first: $0.number, last: $0.number) })
            enumValues[type.fullName] = slot.enumValues
        }
        return slot
    }

    /// Sorts the ranges, and joins those that overlap or touch.
    private mutating func store(_ added: [NumberRange]) -> Range<Int> {
        let start = ranges.count
        for range in added.sorted(by: { $0.first < $1.first }) where range.first <= range.last {
            if ranges.count > start, let previous = ranges.last, range.first <= previous.upperBound + 1 {
                ranges[ranges.count - 1] = previous.lowerBound...max(previous.upperBound, range.last)
            } else {
                ranges.append(range.first...range.last)
            }
        }
        return start..<ranges.count
    }

    private mutating func note(_ sentence: String, _ location: Location, _ importName: String?) {
        guard unenforced.count < SchemaLimits.reasons else { return }
        let file = importName.map { "import \(TextWriter.excerpt($0)), " } ?? ""
        unenforced.append("\(file)\(location): \(sentence)")
    }
}
