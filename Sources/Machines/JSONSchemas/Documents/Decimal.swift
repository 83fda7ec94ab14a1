/// A JSON number without rounding. With `Double`, 19.99 would not be a multiple of 0.01.
struct Decimal: Comparable, Sendable {
    static let literalBytesMax: Int = 1000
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

    /// Nil unless the literal follows RFC 8259, section 6, with at most nine digits of exponent.
    init?(literal: Slice<UnsafeRawBufferPointer>) {
        var rest = literal
        func skip(_ symbol: Unicode.Scalar) -> Bool {
            rest.first == UInt8(ascii: symbol) && rest.popFirst() != nil
        }
        func takeDigits() -> Slice<UnsafeRawBufferPointer>? {
            let run = rest.prefix { $0 &- 0x30 < 10 }
            rest = rest[run.endIndex...]
            return run.isEmpty ? nil : run
        }
        let hasMinus = skip("-")
        guard literal.count <= Self.literalBytesMax, let whole = takeDigits(),
            whole.count == 1 || whole.first != 0x30
        else { return nil }
        var (all, places) = (Array(whole), 0)
        if skip(".") {
            guard let fraction = takeDigits() else { return nil }
            all += fraction
            places = fraction.count
        }
        if skip("e") || skip("E") {
            let sign = !skip("+") && skip("-") ? -1 : 1
            guard let power = takeDigits(), power.count <= 9 else { return nil }
            places -= sign * power.reduce(0) { $0 * 10 + Int($1 - 0x30) }
        }
        // Printing moves the decimal point, and the result must be readable too.
        guard rest.isEmpty, abs(places) < 900_000_000 else { return nil }
        let length = all.count
        while all.last == 0x30 { all.removeLast() }
        digits = String(decoding: all.drop { $0 == 0x30 }, as: UTF8.self)
        exponent = all.isEmpty ? 0 : Int32(length - all.count - places)
        scale = Int32(places)
        isNegative = hasMinus && !all.isEmpty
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
        if digits.isEmpty { return true }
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
