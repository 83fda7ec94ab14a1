/// A JSON number without rounding. With `Double`, 19.99 would not be a multiple of 0.01.
struct Decimal: Comparable, Sendable {
    /// Ten times a remainder must fit in 128 bits.
    static let divisorDigitsMax: Int = 37

    /// Without leading and trailing zeros, so it is empty for zero.
    private let digits: String
    /// The power of ten by which `digits` is multiplied.
    private let exponent: Int32
    /// The decimal places as written: 2 for `1.50`, and -3 for `1e3`.
    private let scale: Int32
    private let isNegative: Bool

    init(_ value: Int64) {
        var (rest, zeros) = (value.magnitude, Int32(0))
        while rest != 0, rest % 10 == 0 { (rest, zeros) = (rest / 10, zeros + 1) }
        (digits, exponent, scale, isNegative) = (rest == 0 ? "" : String(rest), zeros, 0, value < 0)
    }

    /// The literal is from `JSONTokens`, which has checked its syntax and size.
    init(literal: UnsafeRawBufferPointer) {
        let mantissa = literal.prefix { $0 | 0x20 != UInt8(ascii: "e") }
        let suffix = literal[mantissa.endIndex...]
        let power = suffix.reduce(0) { $1 &- 0x30 < 10 ? $0 * 10 + Int($1 - 0x30) : $0 }
        let fractionCount = mantissa.firstIndex(of: UInt8(ascii: ".")).map { mantissa.count - $0 - 1 } ?? 0
        let places = fractionCount + (suffix.contains(UInt8(ascii: "-")) ? power : -power)
        var zeros = 0
        digits = String(unsafeUninitializedCapacity: mantissa.count) { buffer in
            var count = 0
            for byte in mantissa where byte > 0x30 || byte == 0x30 && count > 0 {
                buffer[count] = byte
                (count, zeros) = (count + 1, byte == 0x30 ? zeros + 1 : 0)
            }
            return count - zeros
        }
        exponent = digits.isEmpty ? 0 : Int32(zeros - places)
        scale = Int32(places)
        isNegative = !digits.isEmpty && literal[0] == UInt8(ascii: "-")
    }

    var digitCount: Int { digits.utf8.count }
    var isInteger: Bool { exponent >= 0 }
    var isWrittenAsInteger: Bool { scale == 0 }
    var isUsableDivisor: Bool { (1...Self.divisorDigitsMax).contains(digitCount) }

    /// Nil for a fraction.
    var clampedInteger: Int? {
        guard isInteger else { return nil }
        guard order <= 18 else { return signum * .max }
        return (0..<exponent).reduce(signum * (Int(digits) ?? 0)) { value, _ in value * 10 }
    }

    /// The same text for all spellings of a value.
    var reducedText: String { "\(isNegative ? "-" : "")\(digits)e\(exponent)" }

    /// As Java's `BigDecimal` prints it, which keeps trailing zeros.
    var text: String {
        let all = digits.isEmpty ? "0" : digits + String(repeating: "0", count: Int(exponent + scale))
        let (sign, point) = (isNegative ? "-" : "", all.utf8.count - Int(scale))
        if scale == 0 { return sign + all }
        if scale < 0 || point < -5 {
            let fraction = all.utf8.count > 1 ? ".\(all.dropFirst())" : ""
            return "\(sign)\(all.prefix(1))\(fraction)E\(point > 0 ? "+" : "")\(point - 1)"
        }
        if point > 0 { return "\(sign)\(all.prefix(point)).\(all.dropFirst(point))" }
        return "\(sign)0.\(String(repeating: "0", count: -point))\(all)"
    }

    func isMultiple(of divisor: Decimal) -> Bool {
        if digits.isEmpty || self == divisor { return true }
        guard exponent >= divisor.exponent, divisor.isUsableDivisor else { return false }
        let modulus: UInt128 = divisor.digits.utf8.reduce(0) { $0 * 10 + UInt128($1 - 0x30) }
        var remainder: UInt128 = 0
        for digit in digits.utf8 { remainder = (remainder * 10 + UInt128(digit - 0x30)) % modulus }
        // Zeros only add factors of 2 and 5, and the divisor has fewer than four of those per digit.
        for _ in 0..<min(Int(exponent) - Int(divisor.exponent), 4 * divisor.digitCount) {
            remainder = remainder * 10 % modulus
        }
        return remainder == 0
    }

    static func == (a: Decimal, b: Decimal) -> Bool {
        a.isNegative == b.isNegative && a.exponent == b.exponent && a.digits == b.digits
    }

    static func < (a: Decimal, b: Decimal) -> Bool {
        if a.signum != b.signum { return a.signum < b.signum }
        let (small, large) = a.isNegative ? (b, a) : (a, b)
        return small.order == large.order ? small.digits < large.digits : small.order < large.order
    }

    private var signum: Int { isNegative ? -1 : digits.isEmpty ? 0 : 1 }
    private var order: Int { digitCount + Int(exponent) }
}
