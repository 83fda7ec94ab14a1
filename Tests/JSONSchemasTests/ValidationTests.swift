import JSONSchemas
import SchemaModel
import Testing

@Suite struct ValidationTests {
    typealias Example = (schema: String, valid: String, invalid: String)

    static let examples: [Example] = [
        ("{'type':['integer','null']}", "1.0", "1.5"),
        ("{\(draft4),'type':'integer'}", "1", "1.0"),
        ("{\(draft4),'minimum':-2,'exclusiveMinimum':true}", "-1.99", "-2"),
        ("{'maximum':18446744073709551615}", "18446744073709551615", "18446744073709551616"),
        ("{'exclusiveMaximum':0}", "-1e-400", "-0.0"),
        ("{'multipleOf':0.01}", "19.99", "19.991"),
        ("{'multipleOf':1024}", "1e400", "1e9"),
        ("{'maxLength':1,'format':'date'}", "'😀'", "'e\u{301}'"),
        ("{'enum':['\u{E9}',1]}", "1.0", "'e\u{301}'"),
        ("{'const':{'a':10,'b':[]}}", "{'b':[],'a':1e1}", "{'a':10}"),
        (#"{'pattern':'^(?<n>\\u00e9|\\ud83d\\ude00){2}[\\s-x][^]\\cJ'}"#, #"'é😀\u00a0\n\n'"#, #"'éé_\n\n'"#),
        (#"{'pattern':'\\p{Script=Greek}.$'}"#, "'aβc'", #"'aβ\r'"#),
        ("{'uniqueItems':true}", "[1,'1',true]", "[[1],[1.0]]"),
        ("{'items':[{'type':'null'}],'additionalItems':false}", "[null]", "[null,1]"),
        (#"{'required':['a\u0000','a\u0000']}"#, #"{'a\u0000':1}"#, "{'a':1}"),
        ("{'patternProperties':{'^x':{}},'additionalProperties':false}", "{'xy':1}", "{'yx':1}"),
        ("{'propertyNames':{'minLength':2}}", "{'ab':1}", "{'a':1}"),
        ("{'dependencies':{'a':['b']}}", "{'b':1}", "{'a':1}"),
        ("{'oneOf':[{'minimum':1},{'maximum':2}]}", "3", "2"),
        ("{'if':{'minimum':5},'then':{'not':{'const':7}},'else':false}", "6", "7"),
        ("{'$ref':'#a','maximum':0,'definitions':{'a':{'$id':'#a','minimum':2}}}", "2", "0"),
        ("{\(draft2019),'$ref':'#a','maximum':2,'$defs':{'a':{'$anchor':'a'}}}", "2", "3"),
        ("{\(draft2019),'contains':{'const':1},'maxContains':1}", "[1,2]", "[1,1]"),
        (
            "{\(draft2020),'prefixItems':[{}],'contains':{'const':1},'unevaluatedItems':false}", "[0,1]",
            "[1,0]"
        ),
        (
            "{\(draft2020),'anyOf':[{},{'properties':{'a':{'const':1}}}],'unevaluatedProperties':false}",
            "{'a':1}", "{'a':2}"
        ),
        (
            """
            {\(draft2019),'$recursiveAnchor':true,'$ref':'list','maxItems':1,
            '$defs':{'a':{'$id':'list','$recursiveAnchor':true,'items':{'$recursiveRef':'#'}}}}
            """, "[[1]]", "[[1,2]]"
        ),
        (
            """
            {\(draft2020),'$dynamicAnchor':'n','$ref':'list','maxItems':1,
            '$defs':{'a':{'$id':'list','$dynamicAnchor':'n','items':{'$dynamicRef':'#n'}}}}
            """, "[[1]]", "[[1,2]]"
        ),
    ]

    @Test(arguments: examples) func keywordsAcceptAndRefuse(example: Example) throws {
        let schema = try parse(example.schema)
        #expect(schema.violation(example.valid) == "")
        #expect(schema.violation(example.invalid) != "")
    }

    @Test func aViolationHasAPathButNoValue() throws {
        let schema = try parse(
            "{'properties':{'a':{'oneOf':[{'type':'null'},{'items':{'required':['b']}}]}}}")
        #expect(schema.violation("{'a':[1,{}]}") == "$.a[1].b: the required property is missing")
        #expect(schema.violation("[secret]") == "$: the JSON has a syntax error on line 1")
        #expect(schema.violation("{'a':1,'a':2}") == "$: the JSON has a duplicate property name on line 1")
    }

    @Test(arguments: ["(?=a)", "(?<!a)b", #"(a)\\1"#, #"(a)\\12"#, "a{1001}"])
    func anUnsupportedPatternNeverPasses(pattern: String) throws {
        let rule = "{'pattern':'\(pattern)'}"
        for text in [rule, "{'not':\(rule)}", "{'if':\(rule)}"] {
            #expect(try parse(text).violation("'a'").contains("pattern is not supported"))
        }
        #expect(
            try parse("{'patternProperties':{'\(pattern)':{}}}").violation("{'a':1}").contains(
                "not supported"))
    }

    @Test func nestingIsLimited() throws {
        func nested(_ depth: Int) -> String {
            String(repeating: "[", count: depth) + String(repeating: "]", count: depth)
        }
        let schema = try parse("{'items':{'anyOf':[{'$ref':'#'}]}}")
        #expect(schema.violation(nested(SchemaLimits.depth)) == "")
        #expect(schema.violation(nested(SchemaLimits.depth + 1)).contains("levels deep"))
        #expect(try parse("{'not':{'$ref':'#'}}").violation("1").contains("circular"))
    }

    @Test func workIsLimited() throws {
        let text = "'\(String(repeating: "a", count: 1000))'"
        #expect(try parse(chain(of: 60, "{'allOf':[NEXT,NEXT]}")).violation("1").contains("work limit"))
        #expect(try parse("{'pattern':'a[ab]{1000}c'}").violation(text).contains("work limit"))
        #expect(try parse("{'pattern':'^[ab]{1,1000}$'}").violation(text) == "")
    }

    @Test func encodingValidatesAndCompacts() throws {
        let schema = try parse("{'type':'array'}")
        #expect(try schema.encode(json: Array("[ 1.10,\n 2 ]".utf8), message: nil) == Array("[1.10,2]".utf8))
        #expect(throws: Violation.self) { try schema.encode(json: Array("{}".utf8), message: nil) }
        #expect(throws: Violation.self) { try schema.encode(json: [], message: nil) }
        #expect(try Array("{\n}".utf8).withUnsafeBytes { try schema.decode($0) } == "{}")
    }
}
