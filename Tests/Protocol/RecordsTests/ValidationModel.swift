import Records
import Vocabulary

/// A slow, plain statement of which records are valid. It shares no parsing code with the broker.
struct ValidationModel {
    enum Outcome: Equatable {
        case accepted(payload: [UInt8], maxTimestamp: Int64)
        case rejected(ErrorCode, records: [Int32])
    }

    private struct Malformed: Error {}

    let rules: ProduceRules
    let now: Int64

    /// Encodes any number, including those that are too large for their field.
    static func varint(_ value: some BinaryInteger, padding: Int = 0) -> [UInt8] {
        var rest = value < 0 ? -2 * Int128(value) - 1 : 2 * Int128(value)
        var digits: [UInt8] = []
        repeat {
            digits.append(UInt8(rest % 128))
            rest /= 128
        } while rest > 0
        digits += repeatElement(0, count: padding)
        return digits.dropLast().map { $0 + 128 } + digits.suffix(1)
    }

    func outcome(payload: [UInt8], count: Int32, baseTimestamp: Int64) -> Outcome {
        (try? validate(payload, count, baseTimestamp)) ?? .rejected(.invalidRecord, records: [])
    }

    private func validate(_ payload: [UInt8], _ count: Int32, _ baseTimestamp: Int64) throws -> Outcome {
        var input = payload[...]
        var stored: [UInt8] = []
        var errors: [Int32: ErrorCode] = [:]
        var latest: Int128 = -1
        for index in 0..<count {
            guard var record = try field(&input), record.popFirst() != nil else { throw Malformed() }
            let delta = try number(&record, as: Int64.self)
            _ = try number(&record, as: Int32.self)
            let (key, value) = (try field(&record), try field(&record))
            let headerCount = try number(&record, as: Int32.self)
            guard headerCount >= 0 else { throw Malformed() }
            var parts = [[0], Self.varint(delta), Self.varint(index), encoded(key), encoded(value)]
            parts.append(Self.varint(headerCount))
            for _ in 0..<headerCount {
                guard let name = try field(&record) else { throw Malformed() }
                parts += [encoded(name), encoded(try field(&record))]
            }
            guard record.isEmpty else { throw Malformed() }
            stored += encoded(ArraySlice(parts.joined()))
            let time = Int128(baseTimestamp) + Int128(delta)
            latest = max(latest, time)
            if rules.timestampType == .createTime, !allows(time) { errors[index] = .invalidTimestamp }
            if rules.isCompacted, key == nil { errors[index] = .invalidRecord }
        }
        guard count > 0, input.isEmpty else { throw Malformed() }
        guard errors.isEmpty else {
            let code: ErrorCode =
                errors.values.contains(.invalidTimestamp) ? .invalidTimestamp : .invalidRecord
            return .rejected(code, records: errors.keys.sorted())
        }
        return .accepted(
            payload: stored, maxTimestamp: rules.timestampType == .createTime ? Int64(latest) : now)
    }

    private func allows(_ time: Int128) -> Bool {
        if time == -1 { return true }
        let age = Int128(now) - time
        if Int64(exactly: time) == nil || -age > Int128(rules.afterMaxMs) { return false }
        return rules.beforeMaxMs == .max || age <= Int128(rules.beforeMaxMs)
    }

    private func encoded(_ field: ArraySlice<UInt8>?) -> [UInt8] {
        Self.varint(field?.count ?? -1) + Array(field ?? [])
    }

    private func field(_ input: inout ArraySlice<UInt8>) throws -> ArraySlice<UInt8>? {
        let length = Int(try number(&input, as: Int32.self))
        if length == -1 { return nil }
        guard (0...input.count).contains(length) else { throw Malformed() }
        defer { input.removeFirst(length) }
        return input.prefix(length)
    }

    private func number<T: FixedWidthInteger>(_ input: inout ArraySlice<UInt8>, as: T.Type) throws -> T {
        let longest = input.prefix(T.bitWidth / 7 + 1)
        guard let last = longest.firstIndex(where: { $0 < 128 }) else { throw Malformed() }
        var raw: Int128 = 0
        for byte in input[...last].reversed() { raw = raw * 128 + Int128(byte % 128) }
        input = input[(last + 1)...]
        let signed: Int128 = raw.isMultiple(of: 2) ? raw / 2 : -(raw / 2) - 1
        guard let value = T(exactly: signed) else { throw Malformed() }
        return value
    }
}
