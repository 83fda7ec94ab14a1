import Vocabulary

/// What validation needs to know about the messages that some roots reach, in flat arrays. The roots come first.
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
        /// `endGroup`, which no value has, if the field cannot be checked.
        let wireType: WireType
        let isRepeated: Bool
        var checksUTF8: Bool = false
        /// The field's position among the required ones, or -1.
        var requiredIndex: Int32 = -1
        /// The type of a message or group.
        var message: Int = 0
        /// In `ranges`. Empty unless the type is a closed enum.
        var enumValues: Range<Int> = 0..<0

        var isUnchecked: Bool { wireType == .endGroup }
    }

    /// Where a slot is declared.
    enum Source {
        case field(DeclaredMessage, Int)
        indirect case extended(FileSymbols.Extension)
    }

    let messages: UnsafeBufferPointer<Message>
    let slots: UnsafeBufferPointer<Slot>
    /// The declaration of each message.
    let types: [DeclaredMessage]
    let unenforced: [String]
    private let indexes: [ObjectIdentifier: Int]
    private let sources: [Source]
    private let ranges: UnsafeBufferPointer<ClosedRange<Int>>

    init(roots: [DeclaredMessage], symbols: SymbolTable) {
        let built = WireTableBuilder(roots: roots, symbols: symbols)
        messages = Self.unmanaged(built.messages)
        slots = Self.unmanaged(built.slots)
        ranges = Self.unmanaged(built.ranges)
        (types, unenforced, indexes, sources) = (built.types, built.unenforced, built.indexes, built.sources)
    }

    deinit {
        messages.deallocate()
        slots.deallocate()
        ranges.deallocate()
    }

    var footprint: Int {
        let declarations = Footprint.of(sources) { source in
            if case .extended = source { return MemoryLayout<FileSymbols.Extension>.stride }
            return 0
        }
        let rows: Int = 128 * messages.count + MemoryLayout<Slot>.stride * slots.count + 16 * ranges.count
        return rows + declarations + Footprint.of(unenforced, each: Footprint.of)
    }

    func index(of message: DeclaredMessage) -> Int? { indexes[ObjectIdentifier(message)] }

    /// False also if extensions have changed the entry's fields.
    func isMapEntry(_ message: Int) -> Bool {
        let range = messages[message].slots
        return types[message].type.isMapEntry && range.count == 2 && !slots[range.lowerBound].isUnchecked
    }

    func declaration(_ slot: Int) -> (key: String, field: Field) {
        switch sources[slot] {
        case .field(let message, let position):
            (message.type.fields[position].name, message.type.fields[position])
        case .extended(let added): (added.key, added.field)
        }
    }

    /// Among the fields of its message. Nil for an extension.
    func position(_ slot: Int) -> Int? {
        if case .field(_, let position) = sources[slot] { position } else { nil }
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

extension WireTable.Slot {
    init(unchecked field: Field) {
        self.init(
            number: field.number, kind: .bytes, wireType: .endGroup, isRepeated: field.label == .repeated)
    }
}
