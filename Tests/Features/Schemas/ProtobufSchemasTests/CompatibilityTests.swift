import ProtobufSchemas
import SchemaModel
import Testing

@Suite struct CompatibilityTests {
    @Test func fieldsMatchByNumber() throws {
        let cases: [(writer: String, reader: String, expected: String)] = [
            ("int32 a = 1; map<bool, M> m = 2;", "repeated bool b = 1; M a = 3;", ""),
            ("optional string a = 1;", "repeated bytes a = 1;", ""),
            ("oneof o { M a = 1; M b = 2; }", "", ""),
            ("M a = 1;", "oneof o { M a = 1; M b = 2; }", ""),
            ("optional bool a = 1;", "repeated bool a = 1;", "FIELD_NUMERIC_LABEL_CHANGED at #/M/1"),
            ("map<int32, M> a = 1;", "map<sint32, M> a = 1;", "FIELD_SCALAR_KIND_CHANGED at #/M/1"),
            ("bytes a = 1;", "M a = 1;", "FIELD_KIND_CHANGED at #/M/1"),
            ("M a = 1;", "N a = 1; message N {}", "FIELD_NAMED_TYPE_CHANGED at #/M/1"),
            ("message N {}", "", "MESSAGE_REMOVED at #/M/N"),
            ("oneof o { M a = 1; M b = 2; }", "M a = 1;", "ONEOF_FIELD_REMOVED at #/M/o/2"),
            ("M a = 1; M b = 2;", "oneof o { M a = 1; M b = 2; }", "MULTIPLE_FIELDS_MOVED_TO_ONEOF at #/M/o"),
            (
                "oneof o { M a = 1; } M b = 2;", "oneof o { M a = 1; M b = 2; }",
                "FIELD_MOVED_TO_EXISTING_ONEOF at #/M/o"
            ),
        ]
        for (writer, reader, expected) in cases {
            let pair = try [writer, reader].map { try schema("\(proto3) message M { \($0) }") }
            #expect(try changes(from: pair[0], to: pair[1]) == expected)
        }
    }

    @Test func thePackageMustStay() throws {
        #expect(try changes(from: schema("package a;"), to: schema("package b;")) == "PACKAGE_CHANGED at #/")
    }

    @Test func importedTypesAreComparedWithinTheBudget() throws {
        let text = "import 'n'; message M { optional N n = 1; }"
        let old = try schema(text, imports: ["n": "message N { optional N n = 1; }"])
        let new = try schema(text, imports: ["n": "message N { optional N n = 1; required bool b = 2; }"])
        #expect(
            try changes(from: old, to: new)
                == "REQUIRED_FIELD_ADDED at #/N/2, FIELD_NAMED_TYPE_CHANGED at #/M/1")
        #expect(try changes(from: new, to: old).hasPrefix("REQUIRED_FIELD_REMOVED"))
        #expect(throws: InvalidSchema.self) { try changes(from: old, to: new, steps: 5) }
    }
}
