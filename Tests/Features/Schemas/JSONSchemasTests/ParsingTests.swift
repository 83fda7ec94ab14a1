import JSONSchemas
import SchemaModel
import Testing
import Vocabulary

@Suite struct ParsingTests {
    @Test func storedTextIsCompactAndKeepsOrderAndDigits() throws {
        let schema = try parse(
            #"{ 'z':0, '\u0000\u00010':'\u001f\/\b\\u0000', 'z':[1.50, 1e2, -0.0, 0.0000001, 98765432109876543210] }"#
        )
        #expect(
            schema.storedText(normalized: false)
                == json(
                    #"{'z':[1.50,1E+2,0.0,1E-7,98765432109876543210],'\u0000\u00010':'\u001F/\b\\u0000'}"#))
    }

    @Test func normalizationSortsNamesByUTF16() throws {
        let text = try parse("{'\u{FFEE}':[2,1],'😀':{'b':1,'a':2}}").storedText(normalized: true)
        #expect(text == json("{'😀':{'a':2,'b':1},'\u{FFEE}':[2,1]}"))
    }

    @Test func theRecordNameIsTheTitle() throws {
        #expect(
            try parse("{'title':'Order'}").recordName(of: UnsafeRawBufferPointer(start: nil, count: 0))
                == "Order")
    }

    @Test(arguments: [
        "{'type':'text'}", "{'required':true}", "{'properties':{'a':1}}", "{'multipleOf':0}",
        "{'pattern':'('}",
        "{'minLength':1.5}", "{'$ref':'#/missing'}", "{'$ref':'other.json'}", "{'exclusiveMinimum':true}",
    ])
    func aMistakeIsRefusedUnlessStoredOrUnused(text: String) throws {
        #expect(throws: InvalidSchema.self) { try parse(text) }
        let stored = try parse("{'not':\(text)}", isNew: false)
        #expect(stored.violation("'a'") == "")
        #expect(stored.unenforced.map { $0.hasPrefix("#/not/") } == [true])
        #expect(try parse("{'definitions':{'unused':\(text)}}").violation("1") == "")
    }

    @Test(arguments: [
        "", "[]", "{", "/**/{}", "{'a':01}", "{'a':1.}", "{'a':.5}", "{'a':1e9999999999}", "true\0",
    ])
    func textThatIsNotASchemaIsRefused(text: String) {
        #expect(throws: InvalidSchema.self) { try parse(text, isNew: false) }
    }

    @Test func importsAreFoundByNameAndByID() throws {
        let schema = try parse(
            "{'$id':'app://shop/a/order','items':[{'$ref':'../b/line#/$defs/x~1y%25'},{'$ref':'urn:count'}]}",
            imports: [
                "count": "{'$id':'urn:count','type':'integer'}",
                "app://shop/b/line": "{'definitions':{'x/y%':{'$ref':'count'}}}",
            ])
        #expect(schema.violation("[1,2]") == "")
        #expect(schema.violation("[null]") == "$[0]: expected integer, found null")
        #expect(schema.violation("[1,2.5]") == "$[1]: expected integer, found number")
    }

    @Test func whatJacksonToleratesIsAccepted() throws {
        #expect(
            try parse("{'default':[NaN,-INF]}};").storedText(normalized: false)
                == json("{'default':['NaN','-Infinity']}"))
    }

    @Test(arguments: [
        ("{'a':1.25e3,\n'é':0.5 1}", "at line 2, column 9"),
        ("{'properties':{'a/b':{'anyOf':[{},{'type':'text'}]}}}", "at #/properties/a~1b/anyOf/1/type: "),
        ("{'$ref':'other'}", "at other#/items/pattern: "),
    ])
    func anErrorHasALocation(text: String, location: String) throws {
        let error = try #require(throws: InvalidSchema.self) {
            try parse(text, imports: ["other": "{'items':{'pattern':'('}}"])
        }
        #expect(error.reason.contains(location))
    }

    @Test func onlyTheUsedPartOfAnImportIsKept() throws {
        let shared =
            "{'$defs':{'a':{'type':'null'},'b':{'pattern':'x','title':'\(String(repeating: "x", count: 50_000))'}}}"
        #expect(try parse("{'$ref':'s#/$defs/a'}", imports: ["s": shared]).reservedBytes < 4000)
        #expect(try parse("{'$ref':'s#/$defs/b'}", imports: ["s": shared]).reservedBytes > 100_000)
    }

    @Test func mutatedSchemasAndPayloadsAreRefusedOrRoundTrip() throws {
        var random = SeededGenerator(seed: 1)
        let alphabet = Array(#"{}[](),:"\-+.eE019u#/~%^"#.utf8) + [0, 0xC3]
        func mutated(_ text: String) -> [UInt8] {
            var bytes = Array(json(text).utf8)
            let at = Int.random(in: bytes.indices, using: &random)
            let inserted = alphabet.shuffled(using: &random).prefix(.random(in: 0...2, using: &random))
            bytes.replaceSubrange(at..<at + .random(in: 0...1, using: &random), with: inserted)
            return bytes
        }
        var (schemas, payloads) = (0, 0)
        for example in (0..<60).flatMap({ _ in ValidationTests.examples }) {
            let original = try parse(example.schema)
            if let encoded = try? original.encode(json: mutated(example.valid), message: nil) {
                payloads += 1
                let decoded = try encoded.withUnsafeBytes { try original.decode($0) }
                #expect(try original.encode(json: Array(decoded.utf8), message: nil) == encoded)
            }
            guard
                let schema = try? parse(
                    String(decoding: mutated(example.schema), as: UTF8.self), isNew: false)
            else { continue }
            schemas += 1
            let copy = try parse(schema.storedText(normalized: false), isNew: false)
            #expect(copy.storedText(normalized: false) == schema.storedText(normalized: false))
            #expect(copy.violation(example.invalid) == schema.violation(example.invalid))
            #expect(try copy.reasons(reading: schema) == [])
            #expect(try copy.reasons(reading: original) == schema.reasons(reading: original))
        }
        #expect(schemas > 300 && payloads > 200)
    }
}
