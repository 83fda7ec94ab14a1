import Authentication
import CRegex

/// A regular expression with capture groups. RE2 matches in linear time and is safe to share between threads.
final class CapturingRegex: @unchecked Sendable {
    private let compiled: UnsafeMutableRawPointer

    /// Refuses Java syntax that RE2 lacks or would read differently.
    init(javaPattern pattern: String) throws(SecurityConfigurationError) {
        guard !Self.combinesClasses(pattern) else {
            throw SecurityConfigurationError("nested character classes and && are not supported")
        }
        var message = [CChar](repeating: 0, count: 256)
        guard let compiled = nt_regex_compile_capturing(pattern, pattern.utf8.count, &message, 256) else {
            let reason = String(
                decoding: message.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
            throw SecurityConfigurationError(
                "\(reason) (patterns use RE2, which has no lookaround, backreferences or possessive quantifiers)"
            )
        }
        self.compiled = compiled
    }

    deinit { nt_regex_free(compiled) }

    var groupCount: Int { Int(nt_regex_group_count(compiled)) }

    func matchesWhole(_ text: String) -> Bool { nt_regex_matches(compiled, text, text.utf8.count) }

    /// The UTF-8 offsets of the first match at or after `start`, followed by those of its groups.
    func find(in text: String, from start: Int) -> [Range<Int>]? {
        var bounds = [Int](repeating: 0, count: 2 * (groupCount + 1))
        guard start <= text.utf8.count, nt_regex_find(compiled, text, text.utf8.count, start, &bounds) else {
            return nil
        }
        return (0...groupCount).map { bounds[2 * $0]..<bounds[2 * $0 + 1] }
    }

    private static func combinesClasses(_ pattern: String) -> Bool {
        var rest = pattern.unicodeScalars[...]
        var isInClass = false
        while let scalar = rest.popFirst() {
            switch scalar {
            case "\\": _ = rest.popFirst()
            case "[" where isInClass: return true
            case "&" where isInClass && rest.first == "&": return true
            case "[": isInClass = true
            case "]": isInClass = false
            default: break
            }
        }
        return false
    }
}
