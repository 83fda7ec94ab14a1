/// The encodings of RFC 4648. Decoding is strict: every byte string has exactly one accepted spelling.
package enum Base64 {
    package enum Alphabet: Sendable {
        /// Section 4, with padding.
        case standard
        /// Section 5, without padding, as in JSON Web Tokens.
        case url

        fileprivate var extraSymbols: (UInt8, UInt8) {
            self == .standard
                ? (UInt8(ascii: "+"), UInt8(ascii: "/")) : (UInt8(ascii: "-"), UInt8(ascii: "_"))
        }

        fileprivate func symbol(for value: UInt8) -> UInt8 {
            switch value {
            case 0..<26: UInt8(ascii: "A") + value
            case 26..<52: UInt8(ascii: "a") + (value - 26)
            case 52..<62: UInt8(ascii: "0") + (value - 52)
            case 62: extraSymbols.0
            default: extraSymbols.1
            }
        }

        fileprivate func value(of symbol: UInt8) -> UInt8? {
            switch symbol {
            case UInt8(ascii: "A")...UInt8(ascii: "Z"): symbol - UInt8(ascii: "A")
            case UInt8(ascii: "a")...UInt8(ascii: "z"): symbol - UInt8(ascii: "a") + 26
            case UInt8(ascii: "0")...UInt8(ascii: "9"): symbol - UInt8(ascii: "0") + 52
            case extraSymbols.0: 62
            case extraSymbols.1: 63
            default: nil
            }
        }
    }

    private static let padding: UInt8 = UInt8(ascii: "=")

    package static func encode(_ bytes: [UInt8], alphabet: Alphabet = .standard) -> String {
        var symbols: [UInt8] = []
        symbols.reserveCapacity(bytes.count / 3 * 4 + 4)
        var pending: UInt32 = 0
        var bits = 0
        for byte in bytes {
            pending = pending << 8 | UInt32(byte)
            bits += 8
            while bits >= 6 {
                bits -= 6
                symbols.append(alphabet.symbol(for: UInt8(pending >> bits & 63)))
            }
        }
        if bits > 0 { symbols.append(alphabet.symbol(for: UInt8(pending << (6 - bits) & 63))) }
        while alphabet == .standard && symbols.count % 4 != 0 { symbols.append(padding) }
        return String(decoding: symbols, as: UTF8.self)
    }

    package static func decode(_ text: String, alphabet: Alphabet = .standard) -> [UInt8]? {
        var symbols = Array(text.utf8)
        if alphabet == .standard {
            guard symbols.count % 4 == 0 else { return nil }
            for _ in 0..<2 where symbols.last == padding { symbols.removeLast() }
        }
        var bytes: [UInt8] = []
        var pending: UInt32 = 0
        var bits = 0
        for symbol in symbols {
            guard let value = alphabet.value(of: symbol) else { return nil }
            pending = pending << 6 | UInt32(value)
            bits += 6
            if bits >= 8 {
                bits -= 8
                bytes.append(UInt8(truncatingIfNeeded: pending >> bits))
            }
        }
        let unusedBits = pending & ((1 << bits) - 1)
        return bits < 6 && unusedBits == 0 ? bytes : nil
    }
}
