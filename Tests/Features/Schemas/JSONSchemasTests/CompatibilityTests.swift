import JSONSchemas
import SchemaModel
import Testing

@Suite struct CompatibilityTests {
    private static let restrictions: [(String, String, String)] = [
        ("{'type':'number'}", "{'type':'integer'}", "TYPE_NARROWED at #/"),
        ("{'type':['string','null']}", "{'type':'string'}", "TYPE_CHANGED at #/"),
        ("{'type':['string','null','array']}", "{'type':['null','string']}", "SUM_TYPE_NARROWED at #/"),
        ("{'maxLength':9}", "{'maxLength':8}", "MAX_LENGTH_DECREASED at #/maxLength"),
        ("{'type':'string'}", "{'pattern':'(?=a)'}", "PATTERN_ADDED at #/pattern"),
        ("{'multipleOf':0.1}", "{'multipleOf':0.3}", "MULTIPLE_OF_EXPANDED at #/multipleOf"),
        ("{'enum':[1,2]}", "{'enum':[2]}", "ENUM_ARRAY_NARROWED at #/enum"),
        (
            "{'type':'number','enum':[1,2]}", "{'type':'number','enum':[2]}",
            "COMBINED_TYPE_SUBSCHEMAS_CHANGED at #/"
        ),
        ("{'not':{'minimum':2}}", "{'not':{'minimum':1}}", "NOT_TYPE_EXTENDED at #/not"),
        ("{'items':{'minimum':1}}", "{'items':{'minimum':2}}", "MINIMUM_INCREASED at #/items/minimum"),
        (
            "{'items':[]}", "{\(draft2020),'prefixItems':[false]}",
            "ITEM_ADDED_TO_OPEN_CONTENT_MODEL at #/items/0"
        ),
        ("{'type':'object'}", "{'dependencies':{'a':['b']}}", "DEPENDENCY_ARRAY_ADDED at #/dependencies/a"),
        (
            "{'properties':{'a':{}}}", "{'properties':{'a':{}},'required':['a']}",
            "REQUIRED_ATTRIBUTE_ADDED at #/required/a"
        ),
    ]

    private func changes(_ writer: String, _ reader: String, lenient: Bool = false) throws -> [String] {
        try parse(reader).reasons(reading: parse(writer), lenient: lenient).map {
            String($0.prefix { $0 != ":" })
        }
    }

    @Test(arguments: restrictions) func constraintsMayOnlyLoosen(wide: String, narrow: String, change: String)
        throws
    {
        #expect(try changes(wide, narrow) == [change])
        #expect(try changes(wide, narrow, lenient: true) == [change])
        #expect(try changes(narrow, wide) == [])
    }

    @Test(arguments: [
        "{'properties':{'b':{'type':'null'}}}",
        "{'properties':{'b':{'minimum':1,'default':1}},'required':['b']}",
        "{'additionalProperties':false}", "{\(draft2020),'unevaluatedProperties':false}",
        "{'patternProperties':{'x':{}}}",
    ])
    func onlyTheLenientPolicyRestrictsAnOpenObject(reader: String) throws {
        #expect(try changes("{'properties':{'a':{}}}", reader) != [])
        #expect(try changes("{'properties':{'a':{}}}", reader, lenient: true) == [])
    }

    @Test func confluentsSurprisesAreKept() throws {
        #expect(try changes("{'type':'object'}", "{'required':['a']}") == [])
        #expect(try changes("{'const':1}", "{'enum':[1,2]}") == ["TYPE_CHANGED at #/"])
        #expect(
            try changes("{'type':'object'}", "{\(draft2020),'unevaluatedProperties':false,'$defs':{'a':{}}}")
                == [])
        let property = "'properties':{'a':{'$ref':'#','default':{}}}"
        #expect(try changes("{\(property)}", "{\(property),'required':['a']}") != [])
        #expect(try changes("{\(property)}", "{\(draft2020),\(property),'required':['a']}") != [])
    }

    @Test func anUnsupportedPatternMayOrMayNotCoverAProperty() throws {
        let writer = "{'patternProperties':{'\\\\p{Unheard}':{'type':'null'}}}"
        #expect(try changes(writer, "{'properties':{'a':{'type':'null'}}}") == [])
        #expect(try changes(writer, "{'properties':{'a':{'type':'string'}}}") != [])
    }

    @Test func eachAlternativeNeedsItsOwnPartner() throws {
        let writer = "{'anyOf':[{'maximum':1},{'maximum':5}]}"
        #expect(try changes(writer, "{'anyOf':[{'maximum':9},{'maximum':2}]}") == [])
        #expect(try changes(writer, "{'anyOf':[{'maximum':9},{'maximum':0}]}") != [])
    }

    @Test func aChangeInsideACycleIsFoundOnEveryPath() throws {
        func schema(_ limit: Int) -> String {
            """
            {'items':[{'anyOf':[{'$ref':'#/a'}\(limit == 1 ? ",{}" : "")]},{'$ref':'#/b'}],
            'a':{'items':{'$ref':'#/b'},'maxItems':\(limit)},'b':{'items':{'$ref':'#/a'}}}
            """
        }
        #expect(try changes(schema(2), schema(3)) == [])
        #expect(try changes(schema(2), schema(1)).contains("MAX_ITEMS_DECREASED at #/items/1/items/maxItems"))
    }

    @Test func reasonsAndWorkAreLimited() throws {
        let wide = try parse(chain(of: 60, "{'items':[NEXT,NEXT]}"))
        let narrow = try parse(chain(of: 60, "{'items':[NEXT,NEXT],'minItems':1}"))
        #expect(try narrow.reasons(reading: wide).count == SchemaLimits.reasons)
        #expect(throws: InvalidSchema.self) { try wide.reasons(reading: narrow, steps: 500) }
    }

    @Test(arguments: [
        ("{'items':NEXT}", "MAXIMUM_DECREASED", "/items/.../maximum:"),
        ("{'items':{'anyOf':[NEXT,{'type':'null'}]}}", "COMBINED_TYPE_SUBSCHEMAS_CHANGED", "#/items:"),
    ])
    func referencesAreFollowedToAnyDepth(link: String, change: String, path: String) throws {
        let text = chain(of: 1000, link)
        let wide = try parse(text.replacing("true", with: "{'maximum':2}"))
        let narrow = try parse(text.replacing("true", with: "{'maximum':1}"))
        #expect(try wide.reasons(reading: narrow) == [])
        #expect(try narrow.reasons(reading: wide).map { $0.hasPrefix(change) && $0.contains(path) } == [true])
    }

    @Test func definitionsThatReferToEachOtherCanEvolve() throws {
        let definitions = (0..<500).map { index in
            let links = [1, 7, 31, 101].map {
                "'p\($0)':{'anyOf':[{'$ref':'#/$defs/\((index * $0 + 1) % 500)'},{'type':'null'}]}"
            }
            return "'\(index)':{'type':'object','properties':{\(links.joined(separator: ","))}}"
        }
        let body = "'items':{'$ref':'#/$defs/0'},'$defs':{\(definitions.joined(separator: ","))}"
        #expect(try changes("{\(body)}", "{'description':'x',\(body)}") == [])
    }

    @Test func aMatchLimitIsNotAVerdict() throws {
        let writer = try parse("{'patternProperties':{'^(?!x)(a+)+$':false}}")
        let reader = try parse("{'properties':{'\(String(repeating: "a", count: 50))!':{}}}")
        #expect(throws: InvalidSchema.self) { try reader.reasons(reading: writer, steps: 10_000) }
    }
}
