import CSearch

/// A substring search on bytes, in linear time.
struct TextSearch {
    /// The text, and its spellings in JSON from writers that escape all but ASCII, as Python's does.
    private let spellings: [[UInt8]]
    private let lowercase: [UInt8]

    init(_ text: String) {
        let escaped: [[UInt8]] = [false, true].map { isUppercase in
            text.utf16.flatMap { unit -> [UInt8] in
                let digits: String = String(0x10000 + Int(unit), radix: 16, uppercase: isUppercase)
                return unit < 0x80 ? [UInt8(unit)] : Array("\\u\(digits.dropFirst())".utf8)
            }
        }
        spellings = Array(Set([Array(text.utf8)] + escaped))
        lowercase = Self.lowercased(text)
    }

    /// Ignores ASCII case.
    func isFound(in name: String) -> Bool {
        Self.lowercased(name).withUnsafeBytes { Self.contains($0, lowercase) }
    }

    func isFound(in bytes: UnsafeRawBufferPointer) -> Bool { spellings.contains { Self.contains(bytes, $0) } }

    private static func contains(_ bytes: UnsafeRawBufferPointer, _ text: [UInt8]) -> Bool {
        text.isEmpty
            || bytes.count >= text.count && nt_contains(bytes.baseAddress, bytes.count, text, text.count)
    }

    private static func lowercased(_ text: String) -> [UInt8] {
        text.utf8.map { $0 >= UInt8(ascii: "A") && $0 <= UInt8(ascii: "Z") ? $0 | 0x20 : $0 }
    }
}
