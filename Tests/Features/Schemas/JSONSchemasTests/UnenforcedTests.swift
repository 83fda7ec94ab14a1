import JSONSchemas
import Testing

@Suite struct UnenforcedTests {
    private static let remote: String = "{'$ref':'https://example.invalid/a'}"

    @Test(arguments: [
        (remote, "$ref"), ("{'$ref':'http://json-schema.org/draft-07/schema#'}", "$ref"),
        ("{'$ref':'#/u'}", "$ref"),
        ("{'pattern':'(?<=a+)b'}", "pattern"), ("{'pattern':'((ab){2000}){2000}'}", "pattern"),
        ("{'pattern':'(?R)'}", "pattern"), ("{'pattern':'[b[^c]]'}", "pattern"),
        ("{'pattern':'a{1,2147483647}'}", "pattern"),
    ])
    func anUnenforcedRuleIsListedAndRejectsNothing(rule: String, keyword: String) throws {
        for context in [
            "'allOf':[U]", "'not':U", "'not':{'not':U}", "'oneOf':[U,{}]", "'oneOf':[U,U]",
            "'not':{'oneOf':[U,{}]}",
            "'if':U,'then':false", "'if':U,'else':false",
        ] {
            let schema = try parse("{'u':\(rule),\(context.replacing("U", with: "{'$ref':'#/u'}"))}")
            #expect(schema.violation("'a'") == "")
            #expect(schema.unenforced.map { $0.hasPrefix("#/u/\(keyword): ") } == [true])
        }
    }

    @Test(arguments: [
        ("'allOf':[U],'maximum':1", "1", "2"), ("'oneOf':[U,{},{'const':2}]", "1", "2"),
        ("'if':U,'then':{'const':1},'else':{'const':2}", "2", "3"),
        ("'contains':U,'maxContains':1", "[1,2]", "[]"),
        ("'anyOf':[{},{'allOf':[U],'required':['a']}],'unevaluatedProperties':false", "{'a':1}", "{'b':1}"),
        (
            "'patternProperties':{'(?<=a+)':{'const':1}},'additionalProperties':{'const':2},'required':['a']",
            "{'a':1,'b':2}", "{}"
        ),
    ])
    func theOtherRulesStillApply(text: String, valid: String, invalid: String) throws {
        let schema = try parse("{\(draft2020),\(text.replacing("U", with: Self.remote))}")
        #expect(schema.violation(valid) == "")
        #expect(schema.violation(invalid) != "")
    }

    @Test func aDynamicReferenceToItselfIsListed() throws {
        let schema = try parse("{\(draft2020),'$dynamicAnchor':'a','anyOf':[{'$dynamicRef':'#a'}]}")
        #expect(schema.violation("1") == "")
        #expect(schema.unenforced.map { $0.hasSuffix("without end") } == [true])
    }
}
