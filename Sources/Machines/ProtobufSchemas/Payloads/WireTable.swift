import Vocabulary

/// What validation needs to know about every message, in flat arrays. Messages have their index in the symbol table.
///
/// The arrays never change. They are unmanaged so that a walk does no reference counting.
final class WireTable: @unchecked Sendable {
    struct Message {
        /// In `slots`, by ascending field number.
        let slots: Range<Int>
        /// In `ranges`.
        let extensionRanges: Range<Int>
        let requiredCount: Int
    }

    struct Slot {
        let number: Int
        let kind: FieldKind
        let wireType: WireType
        let isRepeated: Bool
        /// The field's position among the required ones, or -1.
        var requiredIndex: Int32 = -1
        /// The type of a message or group.
        var message: Int = 0
        /// In `ranges`. Empty unless the type is a closed enum.
        var enumValues: Range<Int> = 0..<0
    }

    let messages: UnsafeBufferPointer<Message>
    let slots: UnsafeBufferPointer<Slot>
    /// The declaration of each slot.
    let fields: [(key: String, field: Field)]
    private let ranges: UnsafeBufferPointer<ClosedRange<Int>>

    init(_ symbols: SymbolTable) {
        var messages: [Message] = []
        var slots: [Slot] = []
        var fields: [(key: String, field: Field)] = []
        var ranges: [ClosedRange<Int>] = []
        func store(_ added: [ClosedRange<Int>]) -> Range<Int> {
            ranges += added.sorted { $0.lowerBound < $1.lowerBound }
            return ranges.count - added.count..<ranges.count
        }
        let enumValues = symbols.enums.mapValues {
            store($0.isClosed ? $0.values.map { $0.number...$0.number } : [])
        }
        for message in symbols.messages {
            let start = slots.count
            var requiredCount = 0
            fields += symbols.fields(of: message.type.fullName).sorted { $0.field.number < $1.field.number }
            for (_, field) in fields[start...] {
                var slot = Slot(
                    number: field.number, kind: field.kind, wireType: field.kind.wireType,
                    isRepeated: field.label == .repeated)
                if field.kind.hasFields { slot.message = symbols.messageIndexes[field.type.full] ?? 0 }
                if field.kind == .enum { slot.enumValues = enumValues[field.type.full] ?? 0..<0 }
                if field.label == .required {
                    slot.requiredIndex = Int32(requiredCount)
                    requiredCount += 1
                }
                slots.append(slot)
            }
            let open = store(message.type.extensionRanges.flatMap(\.ranges))
            messages.append(
                Message(slots: start..<slots.count, extensionRanges: open, requiredCount: requiredCount))
        }
        self.messages = Self.unmanaged(messages)
        self.slots = Self.unmanaged(slots)
        self.ranges = Self.unmanaged(ranges)
        self.fields = fields
    }

    deinit {
        messages.deallocate()
        slots.deallocate()
        ranges.deallocate()
    }

    @inline(__always) func slotIndex(number: Int, in message: Message) -> Int? {
        // Most messages number their fields from 1 without gaps, and gaps only move a field to a lower index.
        var low = message.slots.lowerBound
        var high = min(message.slots.upperBound, low &+ number)
        var probe = high &- 1
        while low < high {
            let found = slots[probe].number
            if found == number { return probe }
            if found < number { low = probe &+ 1 } else { high = probe }
            probe = (low &+ high) >> 1
        }
        return nil
    }

    func ranges(_ indexes: Range<Int>, contain number: Int) -> Bool {
        var (low, high) = (indexes.lowerBound, indexes.upperBound)
        while low < high {
            let probe = (low + high) >> 1
            if ranges[probe].contains(number) { return true }
            if ranges[probe].upperBound < number { low = probe + 1 } else { high = probe }
        }
        return false
    }

    private static func unmanaged<Element>(_ elements: [Element]) -> UnsafeBufferPointer<Element> {
        let buffer = UnsafeMutableBufferPointer<Element>.allocate(capacity: elements.count)
        _ = buffer.initialize(fromContentsOf: elements)
        return UnsafeBufferPointer(buffer)
    }
}
