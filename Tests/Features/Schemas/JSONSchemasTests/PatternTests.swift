import JSONSchemas
import Testing

@Suite struct PatternTests {
    private static let examples: [(String, String, String)] = [
        (#"^(?!^[-+.]*$)[+-]?0*\d*\.?\d*$"#, "9.99", "+."), (#"^(?!\s*$).+"#, " a", #" \u00a0"#),
        ("^.{1,1024}$", "é😀", String(repeating: "a", count: 1025)),
        (#"^([a-z]{1,63}\.?){1,20}$"#, "a.b", "a..b"),
        (#"^(.|\n){1,4096}$"#, #"a\n"#, ""), ("(?<!a)b$", "cb", #"cb\n"#), ("^a++b", "aab", "aa"),
        (#"^(?:x)(a)(?<n>.)\k<n>\1$"#, "xabba", "xabab"), (#"^(a)?\1b$"#, "b", "ab"),
        (#"^\p{Alpha}[\p{XDigit}-]\P{Punct}\p{IsGreek}$"#, "a-aβ", "a-!β"),
        (#"^(?!x)[\w-.][.a.]$"#, "-a", "!a"),
        ("^[a-z&&[^x]]+$", "ab", "ax"), ("(?s)^a.b$", #"a\nb"#, "ab"), ("^(?s:.).$", #"\na"#, #"a\n"#),
        ("(?iu)^é$", "É", "e"), (#"^(?!x)[^\ud800-\udfff]\p{Emoji}"#, "a😀", "ab"), ("^(?!a)", "", "a"),
        (#"^\d{02}$"#, "12", "1{02}"), (#"^\d{01,03}a{00,}$"#, "12", "1234"),
        ("^a{01,2,3}$", "a{01,2,3}", "a"),
        (#"^\[[^]]*\]$"#, "[abc]", "[a]]"), ("^[]a]+$", "a]", "b"), ("^[a-z[0-9]]+$", "a1", "a]"),
        (#"^[\w[-]]+$"#, "a-b", "a]"), ("^[a[-c]-e[g-]i]+$", "a-cegi", "d"), ("^[^[a-z][A-Z]]$", "1", "B"),
        ("^[[a-z]&&[^x]]$", "a", "x"), ("^[[:alpha:]_]+$", "x_", "1"),
        // ECMA-262 decides these.
        ("^[^][a]$", #"\na"#, "b"), (#"^\[[^[]*]$"#, "[a]", "[[]"), ("^a$", "a", #"a\n"#),
        (#"^\S$"#, "a", #"\u00a0"#),
    ]

    private func schema(_ pattern: String) throws -> JSONSchema {
        try parse("{'pattern':'\(pattern.replacing("\\", with: "\\\\"))'}")
    }

    @Test(arguments: examples) func ecmaAndJavaPatternsAreEnforced(
        pattern: String, valid: String, invalid: String
    ) throws {
        #expect(try schema(pattern).violation("'\(valid)'") == "")
        #expect(try schema(pattern).violation("'\(invalid)'") == "$: the string does not match the pattern")
    }

    @Test(arguments: ["^((?!b).)*$", "^(a{1,900}|b{1,900}|c{1,900}|d{1,900}|e{1,900})+$"])
    func aLongStringStaysWithinTheLimits(pattern: String) throws {
        #expect(try schema(pattern).violation("'\(String(repeating: "a", count: 100_000))'") == "")
    }

    @Test func manyPatternsAreEnforced() throws {
        let schema = try parse(
            "{'anyOf':[\((0..<1000).map { "{'pattern':'^\($0)$'}" }.joined(separator: ","))]}")
        #expect(schema.violation("'999'") == "")
        #expect(schema.violation("'1000'") == "$: the value matches no schema of anyOf")
    }

    @Test(arguments: [#"^[\p{L}\p{N} _-]{1,64}$"#, #"^\p{L}{1,30}( \p{L}{1,30})?$"#])
    func aRepeatedUnicodeClassTakesLittleMemory(pattern: String) throws {
        let schema = try schema(pattern)
        #expect(schema.reservedBytes < 32 << 10)
        #expect(schema.violation("'Zoë Ω'") == "")
        #expect(schema.violation("'Zoë!'") == "$: the string does not match the pattern")
    }

    @Test func aLargeAmbiguousPatternStillHasAVerdict() throws {
        let text = "'\(String(repeating: "a", count: 60))!'"
        #expect(
            try schema(#"^(\p{L}+ ?){1,30}$"#).violation(text) == "$: the string does not match the pattern")
    }
}
