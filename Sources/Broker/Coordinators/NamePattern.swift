import CRegex

/// A regular expression that whole names match, or not: of topics, or of transactional ids. Source: RE2's syntax, which takes linear time.
package final class NamePattern {
    package let text: String
    private let regex: UnsafeMutableRawPointer

    package struct Problem: Error { package let message: String }

    package init(_ text: String) throws(Problem) {
        var text = text
        var error = [CChar](repeating: 0, count: 200)
        let regex = text.withUTF8 { utf8 in
            utf8.withMemoryRebound(to: CChar.self) { bytes in
                withUnsafeTemporaryAllocation(of: CChar.self, capacity: 1) { empty in
                    nt_regex_compile(bytes.baseAddress ?? UnsafePointer(empty.baseAddress!), bytes.count, &error, error.count)
                }
            }
        }
        guard let regex else { throw Problem(message: String(decoding: error.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)) }
        (self.text, self.regex) = (text, regex)
    }

    deinit { nt_regex_free(regex) }

    package func matches(_ name: String) -> Bool {
        var name = name
        return name.withUTF8 { utf8 in
            utf8.withMemoryRebound(to: CChar.self) { bytes in bytes.baseAddress.map { nt_regex_matches(regex, $0, bytes.count) } ?? false }
        }
    }
}
