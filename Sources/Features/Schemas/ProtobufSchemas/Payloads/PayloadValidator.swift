import SchemaModel

/// Checks a message in one pass over its bytes, without building it.
struct PayloadValidator {
    /// A bit for each required field that has occurred.
    private typealias Seen = UnsafeMutableBufferPointer<UInt64>

    private let table: WireTable
    private let isStrict: Bool

    /// - Parameter isStrict: False to admit undeclared fields and enum numbers, and strings that are not UTF-8.
    init(_ table: WireTable, isStrict: Bool = true) { (self.table, self.isStrict) = (table, isStrict) }

    func validate(_ bytes: UnsafeRawBufferPointer, as message: Int) throws(Violation) {
        _ = try check(message, from: WireCursor(bytes), group: 0, depth: 0)
    }

    func validate(_ bytes: ArraySlice<UInt8>, as message: Int) throws(Violation) {
        try bytes.span.withUnsafeBytes { buffer throws(Violation) in try validate(buffer, as: message) }
    }

    /// Returns the position after the message. `group` is the field number of the end tag, or zero if there is none.
    @inline(__always)
    private func check(_ index: Int, from start: WireCursor, group: Int, depth: Int) throws(Violation)
        -> WireCursor
    {
        guard depth < SchemaLimits.depth else { throw .tooDeep }
        if table.messages[index].requiredCount > 0 {
            return try checkWithRequiredFields(index, from: start, group: group, depth: depth)
        }
        return try checkFields(
            index, from: start, group: group, depth: depth, seen: Seen(start: nil, count: 0))
    }

    @inline(never)
    private func checkWithRequiredFields(_ index: Int, from start: WireCursor, group: Int, depth: Int)
        throws(Violation) -> WireCursor
    {
        let message = table.messages[index]
        // This is on the stack for up to 8,192 required fields.
        return try withUnsafeTemporaryAllocation(of: UInt64.self, capacity: (message.requiredCount + 63) / 64)
        { seen in
            Result { () throws(Violation) -> WireCursor in
                seen.initialize(repeating: 0)
                let end = try checkFields(index, from: start, group: group, depth: depth, seen: seen)
                if seen.reduce(0, { $0 + $1.nonzeroBitCount }) == message.requiredCount { return end }
                for slot in message.slots {
                    let bit = Int(table.slots[slot].requiredIndex)
                    if bit >= 0 && seen[bit >> 6] & (1 &<< UInt64(bit)) == 0 {
                        throw Violation("the required field is missing").inside(
                            field: table.declaration(slot).key)
                    }
                }
                return end
            }
        }.get()
    }

    @inline(never)
    private func checkFields(_ index: Int, from start: WireCursor, group: Int, depth: Int, seen: Seen)
        throws(Violation) -> WireCursor
    {
        let message = table.messages[index]
        var cursor = start
        while cursor.remaining > 0 {
            let offset = cursor.offset
            guard let (number, type) = cursor.tag() else {
                throw Violation("a field tag is truncated or malformed")
            }
            if type == .endGroup {
                guard number == group else { throw Violation("an end tag matches no open group") }
                return cursor
            }
            guard let slot = table.slotIndex(number: number, in: message) else {
                cursor = try skipUndeclared(number, type, in: message, from: cursor, depth: depth)
                continue
            }
            let bit = Int(table.slots[slot].requiredIndex)
            if bit >= 0 { seen[bit >> 6] |= 1 &<< UInt64(bit) }
            do {
                try checkValue(table.slots[slot], type: type, cursor: &cursor, depth: depth)
            } catch {
                throw locate(error, slot: slot, from: start, at: offset)
            }
        }
        guard group == 0 else { throw Violation("the group has no end tag") }
        return cursor
    }

    @inline(__always)
    private func checkValue(_ slot: WireTable.Slot, type: WireType, cursor: inout WireCursor, depth: Int)
        throws(Violation)
    {
        guard type == slot.wireType else {
            if slot.isUnchecked {
                cursor = try skip(slot.number, type, from: cursor, depth: depth)
                return
            }
            guard type == .delimited, slot.isRepeated, slot.kind != .group else {
                throw Violation(
                    "wire type \(type.rawValue) does not match the field's type, \(slot.kind.keyword)")
            }
            guard let bytes = cursor.delimited() else { throw .malformed }
            return try checkPacked(bytes, slot)
        }
        switch type {
        case .varint: try checkVarint(slot, cursor: &cursor)
        case .fixed32: guard cursor.skip(4) else { throw .malformed }
        case .fixed64: guard cursor.skip(8) else { throw .malformed }
        case .startGroup, .endGroup:
            cursor = try check(slot.message, from: cursor, group: slot.number, depth: depth + 1)
        case .delimited:
            guard let bytes = cursor.delimited() else { throw .malformed }
            if slot.checksUTF8 {
                guard Self.isUTF8(bytes) || !isStrict else {
                    throw Violation("the string is not valid UTF-8")
                }
            } else if slot.kind == .message {
                _ = try check(slot.message, from: WireCursor(bytes), group: 0, depth: depth + 1)
            }
        }
    }

    @inline(__always) private func checkVarint(_ slot: WireTable.Slot, cursor: inout WireCursor)
        throws(Violation)
    {
        guard let value = cursor.varint() else { throw .malformed }
        guard
            slot.enumValues.isEmpty
                || table.ranges(slot.enumValues, contain: Int(Int32(truncatingIfNeeded: value))) || !isStrict
        else {
            throw Violation("the enum does not declare this number")
        }
    }

    private func checkPacked(_ bytes: UnsafeRawBufferPointer, _ slot: WireTable.Slot) throws(Violation) {
        if slot.wireType == .varint {
            var cursor = WireCursor(bytes)
            while cursor.remaining > 0 { try checkVarint(slot, cursor: &cursor) }
        } else if bytes.count & (slot.wireType == .fixed32 ? 3 : 7) != 0 {
            throw .malformed
        }
    }

    @inline(never)
    private func skipUndeclared(
        _ number: Int, _ type: WireType, in message: WireTable.Message, from start: WireCursor, depth: Int
    ) throws(Violation) -> WireCursor {
        guard !isStrict || table.ranges(message.extensionRanges, contain: number) else {
            throw Violation("the schema does not declare field number \(number)")
        }
        do { return try skip(number, type, from: start, depth: depth) } catch {
            throw error.inside(field: String(number))
        }
    }

    /// Returns the position after a value of unknown type.
    @inline(never)
    private func skip(_ number: Int, _ type: WireType, from start: WireCursor, depth: Int) throws(Violation)
        -> WireCursor
    {
        var cursor = start
        guard type == .startGroup else {
            guard cursor.value(number: number, type: type) != nil else { throw .malformed }
            return cursor
        }
        guard depth + 1 < SchemaLimits.depth else { throw .tooDeep }
        while let inner = cursor.tag() {
            if inner == (number, .endGroup) { return cursor }
            cursor = try skip(inner.number, inner.type, from: cursor, depth: depth + 1)
        }
        throw .malformed
    }

    /// Adds the field to the path. Its earlier elements are counted only now, by reading the message again.
    @inline(never)
    private func locate(_ violation: Violation, slot: Int, from start: WireCursor, at offset: Int)
        -> Violation
    {
        let (name, field) = table.declaration(slot)
        guard field.label == .repeated, !field.kind.isPackable else { return violation.inside(field: name) }
        var cursor = start
        var index = 0
        while cursor.offset < offset, let (number, type) = cursor.tag(),
            cursor.value(number: number, type: type) != nil
        {
            if number == field.number { index += 1 }
        }
        return violation.inside(index: index).inside(field: name)
    }

    @inline(__always) private static func isUTF8(_ bytes: UnsafeRawBufferPointer) -> Bool {
        var bits: UInt64 = 0
        if bytes.count >= 8 {
            let last = bytes.count &- 8
            bits = bytes.loadUnaligned(fromByteOffset: last, as: UInt64.self)
            var offset = 0
            while offset < last {
                bits |= bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
                offset &+= 8
            }
        } else {
            for byte in bytes { bits |= UInt64(byte) }
        }
        if bits & highBits == 0 { return true }
        return isNonASCIIValid(bytes.assumingMemoryBound(to: UInt8.self))
    }

    /// The standard library checks byte by byte, so it gets only the stretches between runs of ASCII.
    private static func isNonASCIIValid(_ bytes: UnsafeBufferPointer<UInt8>) -> Bool {
        func isASCII(at offset: Int) -> Bool {
            offset &+ 8 <= bytes.count
                && UnsafeRawBufferPointer(bytes).loadUnaligned(fromByteOffset: offset, as: UInt64.self)
                    & highBits == 0
        }
        var offset = 0
        while offset < bytes.count {
            while isASCII(at: offset) { offset &+= 8 }
            let start = offset
            while offset < bytes.count && !isASCII(at: offset) { offset &+= 8 }
            let stretch = UnsafeBufferPointer(rebasing: bytes[start..<min(offset, bytes.count)])
            do { _ = try UTF8Span(validating: stretch.span) } catch { return false }
        }
        return true
    }

    private static var highBits: UInt64 { 0x8080_8080_8080_8080 }
}

extension Violation {
    fileprivate static var malformed: Violation { Violation("the value is truncated or malformed") }
    static var tooDeep: Violation {
        Violation(overLimit: "messages are nested more than \(SchemaLimits.depth) levels deep")
    }
}
