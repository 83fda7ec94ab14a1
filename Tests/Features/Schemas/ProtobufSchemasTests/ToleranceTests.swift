import ProtobufSchemas
import SchemaModel
import Testing

/// Schemas that Confluent accepts, although protoc does not.
@Suite struct ToleranceTests {
    @Test(arguments: [
        ("message M { string username = 1; string user_name = 2; }", #"{"username":"a","userName":"b"}"#),
        ("message M { string _id = 1; string id = 2; }", #"{"Id":"a","id":"b"}"#),
        ("message M { string a_b = 1; string aB = 2; }", #"{"a_b":"a","aB":"b"}"#),
        (
            "enum A { UNKNOWN = 0; } enum B { UNKNOWN = 1; } message M { A a = 1; B b = 2; }",
            #"{"a":"UNKNOWN","b":"UNKNOWN"}"#
        ),
        ("package extend.v1; message M { extend.v1.M m = 1; }", #"{"m":{}}"#),
        ("package stream.v1; message M {} service S { rpc F (stream.v1.M) returns (stream M); }", "{}"),
        ("message optional { oneof o { optional m = 1; } }", #"{"m":{}}"#),
        ("package my-db.1st; message M { my-db.1st.M a-b = 1; }", #"{"a-b":{}}"#),
        ("package message; message M { message.M m = 19000; reserved 9 to 2, 19000, 'm'; }", #"{"m":{}}"#),
        ("message M { map<bool, M> a = 1; AEntry b = 2; message AEntry {} }", #"{"a":{"true":{}},"b":{}}"#),
        (
            "message M { int32 a = 1 [default = 5, packed = true, (b) = '\\d', c = d.e]; oneof o {} }",
            #"{"a":1}"#
        ),
        ("message M { bool _ = 1; message N { bool a = 1; } message N { M a = 1; } }", #"{"_":true}"#),
        ("package google.protobuf; message Value { int32 a = 1; }", #"{"a":1}"#),
        ("message M { google.protobuf.FeatureSet f = 1; }", #"{"f":{"enumType":"OPEN"}}"#),
    ])
    func everyOperationWorks(body: String, json: String) throws {
        let parsed = try schema(proto3 + body)
        let payload = try parsed.payload(json)
        #expect(parsed.unenforced.isEmpty)
        for normalized in [false, true] {
            let stored = try schema(parsed.storedText(normalized: normalized))
            #expect(try stored.json(payload) == json)
            #expect(try changes(from: parsed, to: stored) == "")
        }
        #expect(try parsed.reloaded().verdict(payload) == "valid")
    }

    @Test func theDescriptorFollowsProtocsRules() throws {
        let loose = try schema("\(proto3) package a-b; enum A { X = 0; } enum B { X = 1; }")
        let strict = try schema(
            "\(proto3) package a_b; enum A { X = 0; } enum B { B_UNSPECIFIED = 0; X_2 = 1; }")
        #expect(loose.text(format: "serialized") == strict.text(format: "serialized"))
    }

    @Test(arguments: [
        (
            "message M {\n  optional Missing a = 1; }", "line 2, column 12: field a of M",
            "Missing is not defined"
        ),
        ("message M { optional bool a = 1; optional string b = 1; }", "line 1, column 22", "same number"),
        ("message M { optional N a = 1; message N {} enum N {} }", "line 1, column 22", "defined twice"),
        ("message M { option message_set_wire_format = true; }", "line 1, column 9", "MessageSet"),
    ])
    func whatCannotBeCheckedIsListedAndRejectsNothing(text: String, place: String, cause: String) throws {
        let parsed = try ProtobufSchema(text: text, imports: [], isNew: false)
        #expect(parsed.unenforced.map { $0.hasPrefix(place) && $0.hasSuffix(cause) } == [true])
        #expect(parsed.verdict(bytes("00 08 01 0a 01 ff 0b 10 01 0c")) == "valid")
    }

    @Test func aStoredSchemaWithABrokenImportCanBeSuperseded() throws {
        let text = "\(proto3) package p; import 'n'; message M { N n = 1; }"
        let stored = try ProtobufSchema(
            text: text, imports: [SchemaImport(name: "n", text: "{")], isNew: false)
        #expect(try stored.json(bytes("00 0a 02 08 01")) == #"{"n":"CAE="}"#)
        #expect(try changes(from: stored, to: schema(text, imports: ["n": "package p; message N {}"])) == "")
        #expect(
            try changes(from: stored, to: schema("package p; message M { optional M n = 1; }"))
                == "FIELD_NAMED_TYPE_CHANGED at #/M/1")
        #expect(refusal(text, imports: ["n": "{"]).contains("In import \"n\": line 1, column 1"))
    }

    @Test(arguments: ["string", ".p.M"]) func aStoredOneofMayHaveAnOptionalField(type: String) throws {
        let text = "\(proto3) package p; message M { oneof _t { optional \(type) t = 1; } }"
        let stored = try ProtobufSchema(text: text, imports: [], isNew: false)
        let plain = try schema(text.replacing("optional", with: ""))
        #expect(stored.unenforced.isEmpty)
        #expect(stored.text(format: "serialized") == plain.text(format: "serialized"))
        #expect(refusal(text).hasSuffix("A field in a oneof cannot have a label."))
    }
}
