import ProtobufSchemas
import SchemaModel
import Testing
import Vocabulary

let sampleJSON: String = """
    {"id":7,"items":[{"price":2.5}],"states":["SHUT"],"byName":{"k":{}},"note":{"about":{"id":1}},\
    "codes":[1,2],"user":"é","[shop.rank]":-3}
    """

@Suite struct PayloadTests {
    @Test func violationsHaveAPathAndAReason() throws {
        let order = try schema(sample)
        let cases: KeyValuePairs<String, String> = [
            "00 08 01 18 01 1a 02 01 02 a8 06 00": "valid",
            "": "$: the message indexes",
            "04 00 02": "$: the message indexes",
            "00": "$.id: the required field is missing",
            "00 08 80": "$.id: the value is truncated",
            "00 0a 00": "$.id: wire type 2",
            "00 00": "$: a field tag",
            "00 38 01": "$: the schema does not declare field number 7",
            "00 12 00 12 02 0d 00": "$.items[1].price: the value is truncated",
            "00 1a 02 01 03": "$.states: the enum",
            "00 32 03 00 00 00": "$.codes: the value is truncated",
            "00 2b": "$.note: the group has no end tag",
            "00 2b 34": "$.note: an end tag",
            "00 a2 06 00": "$.[shop.rank]: wire type 2",
        ]
        for (hex, expected) in cases { #expect(order.verdict(bytes(hex)).hasPrefix(expected)) }
    }

    @Test func stringsAreCheckedAtEveryAlignment() throws {
        let parsed = try schema("message M { optional string s = 1; }")
        for (hex, isValid) in [("f0 9f 98 80", true), ("ed a0 80", false), ("c3", false), ("80", false)] {
            for length in 0..<26 {
                for position in 0...length {
                    var text = [UInt8](repeating: 0x61, count: length)
                    text.insert(contentsOf: bytes(hex), at: position)
                    #expect((parsed.verdict([0] + field(1, text)) == "valid") == isValid)
                }
            }
        }
    }

    @Test func everyOneOfManyRequiredFieldsIsTracked() throws {
        let parsed = try schema("message M { \((1...70).map { "required int32 f\($0) = \($0);" }.joined()) }")
        let payload = try parsed.payload("{\((1...70).map { "\"f\($0)\":1" }.joined(separator: ","))}")
        #expect(parsed.verdict(payload.dropLast(3)) == "$.f70: the required field is missing")
    }

    @Test func indexesCountOnlyDeclaredMessages() throws {
        let order = try schema(sample)
        let descriptor = try #require(order.text(format: "serialized"))
        for parsed in try [order, schema(descriptor), schema("import public 's';", imports: ["s": sample])] {
            #expect(try parsed.payload("{}", message: "Order.Item") == [4, 0, 0])
            #expect(bytes("04 00 00").withUnsafeBytes(parsed.recordName) == "shop.Order.Item")
        }
    }

    @Test func jsonRoundTrips() throws {
        let order = try schema(sample)
        #expect(try order.json(order.payload(sampleJSON)) == sampleJSON)
        let any = try schema(
            "\(proto3) message M { google.protobuf.Any a = 1; google.protobuf.Duration d = 2; }")
        let json = #"{"a":{"@type":"type.googleapis.com/M","d":"3s"}}"#
        #expect(try any.json(any.payload(json)) == json)
    }

    @Test func decodingMergesRepeatedOccurrences() throws {
        let json = try schema(sample).json(bytes("00 08 01 18 01 4a 00 08 02 1a 01 02 42 00 22 00 22 00"))
        #expect(json == #"{"id":2,"states":["OPEN","SHUT"],"byName":{"":{}},"user":""}"#)
    }

    @Test func encodingErrorsOmitTheValue() throws {
        #expect(throws: Violation("the value does not match the field's type").inside(field: "id")) {
            try schema(sample).payload(#"{"id":"secret"}"#)
        }
    }

    @Test func nestingIsLimited() throws {
        let parsed = try schema("\(proto3) message M { M m = 1; google.protobuf.Any a = 2; }")
        var (messages, anys): ([UInt8], [UInt8]) = ([], [])
        for _ in 0..<SchemaLimits.depth {
            messages = field(1, messages)
            anys = field(2, field(1, "/M".utf8) + field(2, anys))
        }
        #expect(parsed.verdict([0] + messages.dropFirst(3)) == "valid")
        #expect(parsed.verdict([0] + messages).hasSuffix("levels deep"))
        #expect(throws: Violation.self) { try parsed.json([0] + anys) }
        #expect(throws: Violation.self) { try parsed.payload(String(repeating: "[", count: 100_000)) }
    }

    @Test func aLimitIsNotAVerdict() throws {
        let parsed = try schema("message M { optional M m = 1; extensions 2; }")
        func nested(_ depth: Int) -> [UInt8] { [0] + (0..<depth).reduce([]) { inner, _ in field(1, inner) } }
        let groups: [UInt8] = [0] + Array(repeating: 0x13, count: 200) + Array(repeating: 0x14, count: 200)
        for payload in [nested(70), nested(200), groups] {
            let violation = #expect(throws: Violation.self) { try parsed.json(payload) }
            #expect(violation?.isOverLimit == true)
        }
        var budget = WorkBudget(steps: 0)
        let violation = #expect(throws: Violation.self) {
            try nested(1).withUnsafeBytes { try parsed.validate($0, budget: &budget) }
        }
        #expect(violation?.isOverLimit == true)
    }
}
