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
        ("{'properties':{'a':{'const':2}},'maxProperties':1}", "{'a':1,'a':2}", "{'a':2,'a':1}"),
        ("{'required':['a','b']}", #"{'a':1,'\u0062':1}"#, "{'a':1,'a':1}"),
        ("{'items':{'type':'number','minimum':0}}", "[NaN,Infinity]", "[-Infinity]"),
        ("{'uniqueItems':true}", "[{'a':1,'b':2},{'a':2,'b':1}]", "[{'a':1,'b':2},{'b':2,'a':1}]"),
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
        #expect(schema.violation("[secret]") == "$: the JSON has a syntax error at line 1, column 2")
    }

    @Test func nestingIsLimited() throws {
        func nested(_ depth: Int) -> String {
            String(repeating: "[", count: depth) + String(repeating: "]", count: depth)
        }
        let schema = try parse(
            "{'items':{'anyOf':[{'$ref':'#/a'}]},'a':{'oneOf':[{'allOf':[{'$ref':'#'}]}]}}")
        #expect(schema.violation(nested(SchemaLimits.depth)) == "")
        #expect(schema.limit(nested(SchemaLimits.depth + 1))?.contains("100 levels deep") == true)
        #expect(
            try parse(chain(of: 800, "{'anyOf':[NEXT,{}]}")).limit("1")?.contains("1200 levels deep") == true)
    }

    @Test(arguments: [
        ("", "$ref", "#"),
        ("\(draft2020),'$dynamicAnchor':'n','unevaluatedProperties':false,", "$dynamicRef", "#n"),
    ])
    func aRecursiveUnionTakesLinearWork(head: String, keyword: String, target: String) throws {
        let branches = ["and", "or", "not", "eq"].map {
            "{'type':'object','properties':{'op':{'const':'\($0)'},'args':{'items':{'\(keyword)':'\(target)'}}}}"
        }
        let schema = try parse("{\(head)'oneOf':[{'type':'string'},\(branches.joined(separator: ","))]}")
        for (leaf, reason) in [("'x'", ""), ("1", "$: the value matches no schema of oneOf")] {
            let tree = (0..<49).reduce(leaf) { text, _ in "{'args':[\(text),'y'],'op':'eq'}" }
            #expect(schema.limit(tree, steps: 10 * tree.count) == nil)
            #expect(schema.violation(tree) == reason)
        }
    }

    @Test func verdictsAreReused() throws {
        #expect(try parse(chain(of: 60, "{'allOf':[NEXT,NEXT]}")).limit("1", steps: 2000) == nil)
        let codes = try parse(
            "{'items':{'oneOf':[\((0..<1000).map { "{'const':\($0)}" }.joined(separator: ","))]}}")
        let list = String(repeating: "7,", count: 1000)
        #expect(codes.limit("[\(list)7]") == nil)
        #expect(codes.violation("[\(list)'7']").hasPrefix("$[1000]: "))
    }

    @Test(arguments: ["RULE", "{'not':RULE}", "{'anyOf':[RULE,{}]}", "{'if':RULE}"])
    func aLimitIsNotAMismatch(context: String) throws {
        let text = "'\(String(repeating: "a", count: 50))!'"
        let schema = try parse(context.replacing("RULE", with: "{'pattern':'^(?!x)(a+)+$'}"))
        #expect(schema.limit(text) == "matching a pattern exceeded the work limit")
        #expect(schema.limit(text, steps: 0) == "validation exceeded its work limit")
    }

    @Test func encodingValidatesAndCompacts() throws {
        let schema = try parse("{'type':'array'}")
        #expect(try schema.encode(json: Array("[ 1.10,\n 2 ]".utf8), message: nil) == Array("[1.10,2]".utf8))
        #expect(throws: Violation.self) { try schema.encode(json: Array("{}".utf8), message: nil) }
        #expect(throws: Violation.self) { try schema.encode(json: [], message: nil) }
        #expect(try Array("{\n}".utf8).withUnsafeBytes { try schema.decode($0) } == "{}")
    }
}
