/// Converts between the 16 bytes of a UUID and its text (RFC 4122).
enum UUIDText {
    private static let groups: [Range<Int>] = [0..<4, 4..<6, 6..<8, 8..<10, 10..<16]

    static func text(of bytes: [UInt8]) -> String? {
        guard bytes.count == 16 else { return nil }
        let pairs: [String] = bytes.map { String($0, radix: 16).zeroPadded(to: 2) }
        return groups.map { pairs[$0].joined() }.joined(separator: "-")
    }

    static func bytes(of text: String) -> [UInt8]? {
        guard text.utf8.count == 36 else { return nil }
        let digits: [Int] = text.compactMap(\.hexDigitValue)
        guard digits.count == 32 else { return nil }
        let bytes: [UInt8] = (0..<16).map { UInt8(digits[2 * $0] << 4 | digits[2 * $0 + 1]) }
        return self.text(of: bytes) == text.lowercased() ? bytes : nil
    }
}
