import SchemaModel

/// An exact number of any size: its digits, times 10^-scale.
struct DecimalNumber {
    private static let limbDigits: Int = 9
    private static let limbBase: UInt64 = 1_000_000_000
    /// With more zeros than this after the point, the text has an exponent.
    private static let plainZerosMax: Int = 100

    private(set) var scale: Int
    private let isNegative: Bool
    /// Most significant first, without leading zeros, so it is empty for zero.
    private var digits: [UInt8]
    /// Some writers repeat the sign in bytes that the number does not need. The text has a leading zero for each, so
    /// that it gives the same bytes again.
    private let padding: Int

    /// Reads `-12.50`, `+.5` or `1e-3`, and no separators, spaces or symbols.
    init?(_ text: String) {
        var cursor: TextCursor = TextCursor(text)
        let hasMinus: Bool = cursor.take("-")
        if !hasMinus { _ = cursor.take("+") }
        let whole: [UInt8] = cursor.digits()
        let fraction: [UInt8] = cursor.take(".") ? cursor.digits() : []
        scale = fraction.count
        if cursor.take("eE") {
            let isSmall: Bool = cursor.take("-")
            if !isSmall { _ = cursor.take("+") }
            guard let exponent = cursor.number(digits: 1...18) else { return nil }
            scale += isSmall ? exponent : -exponent
        }
        guard cursor.isAtEnd, whole.count + fraction.count > 0 else { return nil }
        digits = Array((whole + fraction).drop { $0 == 0 })
        isNegative = hasMinus && !digits.isEmpty
        padding = whole.dropLast().prefix { $0 == 0 }.count
    }

    /// Reads big-endian two's complement. Nil without bytes.
    init?(bytes: [UInt8], scale: Int, _ budget: inout WorkBudget) throws(Violation) {
        guard let first = bytes.first else { return nil }
        guard budget.spend(bytes.count * bytes.count / 8) else { throw .tooComplex }
        let hasMinus: Bool = first >= 0x80
        var limbs: [UInt64] = []
        for byte in hasMinus ? Self.negated(bytes) : bytes {
            var carry: UInt64 = UInt64(byte)
            for index in limbs.indices {
                (carry, limbs[index]) = (limbs[index] << 8 + carry).quotientAndRemainder(
                    dividingBy: Self.limbBase)
            }
            if carry > 0 { limbs.append(carry) }
        }
        let text: String = limbs.reversed().map { String($0).zeroPadded(to: Self.limbDigits) }.joined()
        self.scale = scale
        isNegative = hasMinus
        digits = Array(text.utf8.map { $0 - 0x30 }.drop { $0 == 0 })
        padding = Self.padding(of: bytes)
    }

    var digitCount: Int { digits.count }
    var isZero: Bool { digits.isEmpty }

    /// Nil for a fraction, and beyond 64 bits.
    var integer: Int64? {
        var budget: WorkBudget = WorkBudget(steps: 100)
        return (try? rescaled(19, 0, &budget)).flatMap { Int64($0.text) }
    }

    var text: String {
        let sign: String = (isNegative ? "-" : "") + String(repeating: "0", count: padding)
        let all: String = String(decoding: digits.map { $0 + 0x30 }, as: UTF8.self).zeroPadded(to: 1)
        if scale == 0 { return sign + all }
        if scale < 0 || scale > digits.count + Self.plainZerosMax { return "\(sign)\(all)E\(-scale)" }
        let padded: String = all.zeroPadded(to: scale + 1)
        return "\(sign)\(padded.dropLast(scale)).\(padded.suffix(scale))"
    }

    /// The same amount with another scale. It never rounds.
    func rescaled(_ precision: Int, _ newScale: Int, _ budget: inout WorkBudget) throws(Violation)
        -> DecimalNumber
    {
        var result: DecimalNumber = self
        result.scale = newScale
        if isZero { return result }
        let added: Int = newScale - scale
        guard digits.suffix(max(0, -added)).allSatisfy({ $0 == 0 }) else {
            throw Violation("more than \(newScale) digits after the point; round it first")
        }
        guard digits.count + added <= precision else {
            throw Violation("more than \(precision - newScale) digits before the point")
        }
        guard budget.spend(max(0, added)) else { throw .tooComplex }
        result.digits =
            added < 0 ? Array(digits.dropLast(-added)) : digits + [UInt8](repeating: 0, count: added)
        return result
    }

    /// The digits in big-endian two's complement.
    /// - Parameter size: of a `fixed` that has room for them.
    func bytes(size: Int?, _ budget: inout WorkBudget) throws(Violation) -> [UInt8] {
        guard max(digits.count, size ?? 0) <= SchemaLimits.decodedBytes else { throw .tooLarge }
        guard budget.spend(digits.count * digits.count / 16 + (size ?? 0) / 16) else { throw .tooComplex }
        var limbs: [UInt32] = []
        for digit in digits {
            var carry: UInt64 = UInt64(digit)
            for index in limbs.indices {
                carry += UInt64(limbs[index]) * 10
                limbs[index] = UInt32(truncatingIfNeeded: carry)
                carry >>= 32
            }
            if carry > 0 { limbs.append(UInt32(carry)) }
        }
        let magnitude: [UInt8] =
            [0] + limbs.reversed().flatMap { withUnsafeBytes(of: $0.bigEndian, Array.init) }
        let signed: [UInt8] = isNegative ? Self.negated(magnitude) : magnitude
        let shortest: ArraySlice<UInt8> = signed.dropFirst(Self.padding(of: signed))
        let count: Int = size.map { max(0, $0 - shortest.count) } ?? padding
        return [UInt8](repeating: isNegative ? 0xFF : 0, count: count) + shortest
    }

    /// Without the bytes that only repeat the sign.
    static func shortened(_ bytes: [UInt8]) -> [UInt8] { Array(bytes.dropFirst(padding(of: bytes))) }

    private static func padding(of bytes: [UInt8]) -> Int {
        zip(bytes, bytes.dropFirst()).prefix { $0 == ($1 >= 0x80 ? 0xFF : 0) }.count
    }

    private static func negated(_ bytes: [UInt8]) -> [UInt8] {
        var result: [UInt8] = bytes.map { ~$0 }
        for index in result.indices.reversed() {
            result[index] &+= 1
            if result[index] != 0 { break }
        }
        return result
    }
}
