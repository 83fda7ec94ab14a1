import ProtobufSchemas
import SchemaModel
import Testing

@Suite struct EditionTests {
    private let text: String = """
        edition = "2024";
        import option "google/protobuf/cpp_features.proto";
        option features.message_encoding = DELIMITED;
        option features.(pb.cpp).string_type = VIEW;
        export message M {
          int32 id = 1 [features.field_presence = LEGACY_REQUIRED];
          Open open = 2;
          Closed closed = 3;
          N group = 4;
          map<string, N> plain = 5 [features = { utf8_validation: NONE }];
          reserved old;
          local message N {}
        }
        enum Open { A = 0; }
        enum Closed { option features.enum_type = CLOSED; B = 1; }
        """

    @Test func featuresApplyInEveryForm() throws {
        let original = try schema(text)
        let descriptor = try original.reloaded()
        let confluents = String(descriptor.storedText(normalized: false).drop { $0 != "\n" })
        for parsed in try [
            original, descriptor, schema(original.storedText(normalized: false)), schema(confluents),
        ] {
            #expect(parsed.verdict(bytes("00 08 01 10 09 23 24 2a 05 0a 01 ff 12 00")) == "valid")
            #expect(parsed.verdict([0]) == "$.id: the required field is missing")
            #expect(parsed.verdict(bytes("00 08 01 18 09")).hasPrefix("$.closed: the enum"))
            #expect(try parsed.payload(#"{"id":1,"group":{}}"#) == bytes("00 08 01 23 24"))
            #expect(try changes(from: original, to: parsed) == "")
        }
        #expect(descriptor.storedText(normalized: true) == original.storedText(normalized: true))
    }

    @Test func aDescriptorIsStoredInTheGrammarOfConfluentsClients() throws {
        let parsed = try schema("edition = '2023'; message M { int32 a = 1; }")
        #expect(
            parsed.storedText(normalized: false) == "edition = \"2023\";\n\nmessage M {\n  int32 a = 1;\n}\n")
        #expect(
            try parsed.reloaded().storedText(normalized: false)
                == "// This file has the features of edition 2023.\n\nmessage M {\n  optional int32 a = 1;\n}\n"
        )
    }

    @Test func compatibilityComparesFeatures() throws {
        func edition(_ features: String) throws -> ProtobufSchema {
            try schema("edition = '2023'; message M { G g = 1 [features = { \(features) }]; message G {} }")
        }
        let delimited = try edition("message_encoding: DELIMITED field_presence: LEGACY_REQUIRED")
        #expect(try changes(from: schema("message M { required group G = 1 {} }"), to: delimited) == "")
        #expect(try changes(from: edition(""), to: delimited) == "FIELD_KIND_CHANGED at #/M/1")
        #expect(try changes(from: schema("message M {}"), to: delimited) == "REQUIRED_FIELD_ADDED at #/M/1")
    }
}
