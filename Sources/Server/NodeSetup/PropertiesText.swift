/// Writes properties as Java reads them.
package enum PropertiesText {
    package static func lines(_ properties: [(String, String)]) -> String {
        properties.map { "\($0)=\(escaped($1))\n" }.joined()
    }

    /// Java reads a file as ISO 8859-1.
    private static func escaped(_ value: String) -> String {
        value.utf16.map { unit in
            if unit == UInt8(ascii: "\\") { return "\\\\" }
            if unit == UInt8(ascii: "\n") { return "\\n" }
            if (0x20..<0x7F).contains(unit) { return String(Unicode.Scalar(UInt8(unit))) }
            let digits = String(unit, radix: 16)
            return "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
        }.joined()
    }
}
