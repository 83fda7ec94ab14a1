import AvroSchemas
import SchemaModel
import Testing

@Suite struct SchemaTextTests {
    private static let rewritten: [(String, String)] = [
        ("/* a */ {'type': 'int', // b\n 'doc': 'x'}", "'int'"),
        (
            #"{'p':[1e7,1e-4,1.50,-12e20,'\u001f\b\'//é'],'type':'int'}"#,
            #"{'type':'int','p':[1.0E7,1.0E-4,1.5,-1.2E21,'\u001F\b\'//é']}"#
        ),
        (
            fixed("a.F", ",'aliases':['G','a.G','b.G','.G'],'p':1,'doc':'d'"),
            "{'type':'fixed','name':'F','namespace':'a','doc':'d','size':2,'p':1,'aliases':['G','b.G','.G']}"
        ),
        (record(fixed("a.F"), "'a.F'", name: "a.R"), record(fixed(), "'F'", name: "R','namespace':'a")),
        (
            "{'type':'int','p':1,'q':1e999,'p':18446744073709551615}",
            "{'type':'int','p':18446744073709551615,'q':'Infinity'}"
        ),
        (record("'F'", fixed()), record(fixed(), "'F'")),
        (record(fixed(), fixed()), record(fixed(), "'F'")),
        (
            record("'double','p':1,'aliases':['a'],'order':'IGNORE','default':'NaN','doc':''"),
            record("'double','doc':'','default':'NaN','order':'ignore','aliases':['a'],'p':1")
        ),
    ]

    @Test(arguments: rewritten) func storedTextHasOneSpelling(text: String, expected: String) throws {
        #expect(try parse(text).storedText(normalized: false) == json(expected))
        #expect(try parse(expected).storedText(normalized: false) == json(expected))
    }

    private static let normalized: [(String, String)] = [
        (
            record("'float','default':1,'aliases':['b','a'],'z':{'y':1,'x':2},'p':1"),
            record("'float','default':1.0,'aliases':['a','b'],'p':1,'z':{'x':2,'y':1}")
        ),
        (
            fixed("F", ",'doc':'','a':1,'scale':1,'precision':4,'logicalType':'decimal'"),
            fixed("F", ",'logicalType':'decimal','precision':4,'scale':1,'a':1")
        ),
        ("{'type':'long','logicalType':'date','a':1}", "{'type':'long','a':1,'logicalType':'date'}"),
        (record("['null','int'],'default':1"), record("['null','int'],'default':1")),
    ]

    @Test(arguments: normalized) func normalizationOrdersAttributes(text: String, expected: String) throws {
        #expect(try parse(text).storedText(normalized: true) == json(expected))
    }

    private static let invalid: [(String, String)] = [
        ("", "Invalid JSON"), ("'int' /*", "Invalid JSON"), ("1", "A type must"), ("'F'", "Unknown type 'F'"),
        ("['int','int']", "twice"), ("[['int']]", "directly"), ("{'type':'map'}", "'values'"),
        (fixed("int"), "reserved"), (fixed("a..b"), "Invalid name"), (fixed(size: -1), "'size'"),
        (enumeration("'A','A'"), "twice"), (enumeration("'A'", ",'default':'B'"), "symbols"),
        (record(fixed(), fixed(size: 3)), "two different"), (record("'int','order':'up'"), "order"),
        (record("'int','default':3000000000"), "At #/fields/0/default: "),
        (record("'int'", array(of: "['null','F']")), "At #/fields/1/type/items/1: Unknown"),
        (record(fixed("a-b")), "At #/fields/0/type: Invalid name"), ("/* é */\n['é',]", "line 2, column 6"),
        (record(record("'int'", name: "Q") + ",'default':{}"), "default"),
    ]

    @Test(arguments: invalid) func invalidSchemasAreRefused(text: String, cause: String) throws {
        let error = try #require(throws: InvalidSchema.self) { try parse(text) }
        #expect(error.reason.contains(cause))
    }

    @Test(arguments: [record("'string','default':null"), fixed("a-b")])
    func storedSchemasMayHaveInvalidNamesAndDefaults(text: String) throws {
        #expect(throws: InvalidSchema.self) { try parse(text) }
        #expect(try parse(text, isNew: false).storedText(normalized: false) == json(text))
    }

    @Test func referencesAppearByNameUnlessResolved() throws {
        let schema = try parse(record("'Q'"), imports: [fixed(), record("'F'", name: "Q")])
        #expect(schema.storedText(normalized: true) == json(record("'Q'")))
        #expect(schema.text(format: "resolved") == json(record(record(fixed(), name: "Q"))))
        #expect(schema.text(format: "serialized") == nil)
    }

    @Test func storedTextThatRepeatsAnImportedTypeCanBeParsed() throws {
        let inner = record("'float','default':1", name: "Inner")
        let imports = [record(inner, name: "Outer")]
        let stored = try parse("'Inner'", imports: imports).storedText(normalized: true)
        #expect(try parse(stored, imports: imports).storedText(normalized: false) == json(inner))
    }

    @Test func onlyTheUsedPartOfAnImportIsKept() throws {
        let imports = [record(fixed(), fixed("G", ",'doc':'\(String(repeating: "x", count: 50_000))'"))]
        #expect(try parse("'F'", imports: imports).reservedBytes < 2000)
        #expect(try parse("'G'", imports: imports).reservedBytes > 50_000)
    }

    @Test func anUnusedImportStillShadowsAName() throws {
        let text = record("'.F'", name: "R','namespace':'a")
        #expect(
            try parse(text, imports: [fixed(), fixed("a.F")]).storedText(normalized: false) == json(text))
    }
}
