import CSearch

/// A substring search on bytes, in linear time.
struct TextSearch {
    private let exact: [UInt8]
    private let lowercase: [UInt8]

    init(_ text: String) { (exact, lowercase) = (Array(text.utf8), Self.lowercased(text)) }

    /// Ignores ASCII case.
    func isFound(in name: String) -> Bool {
        Self.lowercased(name).withUnsafeBytes { Self.contains($0, lowercase) }
    }

    func isFound(in bytes: UnsafeRawBufferPointer) -> Bool { Self.contains(bytes, exact) }

    private static func contains(_ bytes: UnsafeRawBufferPointer, _ text: [UInt8]) -> Bool {
        text.isEmpty
            || bytes.count >= text.count && nt_contains(bytes.baseAddress, bytes.count, text, text.count)
    }

    private static func lowercased(_ text: String) -> [UInt8] {
        text.utf8.map { $0 >= UInt8(ascii: "A") && $0 <= UInt8(ascii: "Z") ? $0 | 0x20 : $0 }
    }
}
