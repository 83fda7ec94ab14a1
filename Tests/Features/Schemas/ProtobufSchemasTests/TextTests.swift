import ProtobufSchemas
import SchemaModel
import Testing
import Vocabulary

@Suite struct TextTests {
    @Test func storedTextHasConfluentsLayout() throws {
        let expected = #"""
            syntax = "proto2";
            package shop;

            import "google/protobuf/descriptor.proto";

            message Order {
              map<string, Item> by_name = 4;
              required int32 id = 1;
              repeated Item items = 2;
              repeated State states = 3 [
                packed = true,
                deprecated = true
              ];
              repeated fixed32 codes = 6;

              oneof payer {
                bytes token = 9 [default = "\000\377"];
                string user = 8;
              }

              optional group Note = 5 {
                optional Order about = 1;
              }

              extensions 100 to max;

              message Item {
                reserved 7, 3 to 5;
            \#("  ")
                optional float price = 1 [default = 1.50];
              }
            }
            enum State {
              OPEN = 1;
              SHUT = 2;
            }

            extend Order {
              optional sint32 rank = 100;
            }

            service Orders {
              rpc Watch (Order) returns (stream Order) {
                option deprecated = true;
              };
            }

            """#
        #expect(try schema(sample).storedText(normalized: false) == expected)
    }

    @Test(arguments: [
        sample,
        proto3 + "enum E { Z = 0; N = -1; } message M { optional E e = 2; map<int32, E> m = 1; }",
        """
        import "confluent/meta.proto";
        option (confluent.file_meta).doc = "é\\n";
        option (confluent.file_meta).tags = ["a", "b"];
        message M {
          option (confluent.message_meta) = { params { value: "2" key: "scale" } params { key: "a" value: "b" } };
        }
        """,
    ])
    func textAndDescriptorNormalizeAlike(text: String) throws {
        let original = try schema(text)
        let descriptor = try #require(original.text(format: "serialized"))
        #expect(try schema(descriptor).storedText(normalized: true) == original.storedText(normalized: true))
    }

    @Test func customOptionsHaveOneNormalForm() throws {
        let imports: KeyValuePairs = [
            "o": """
            package p; message R { optional int32 max = 1; repeated int32 in = 2; }
            extend google.protobuf.FileOptions { optional R r = 1024; }
            """
        ]
        let descriptor = field(2, "p".utf8) + field(3, "o".utf8) + field(8, bytes("82 40 04 08 10 10 01"))
        for text in [
            "package p; import 'o'; option (r).max = 0x10; option (r).in = 1;",
            "package p; import 'o'; option (.p.r) = { max: 16 in: [1] };", Base64.encode(descriptor),
        ] {
            let parsed = try schema(text, imports: imports)
            #expect(parsed.storedText(normalized: true).hasSuffix("(p.r) = {\n  in: 1,\n  max: 16\n};\n"))
            #expect(parsed.text(format: "ignore_extensions") == "package p;\n\nimport \"o\";\n")
        }
    }

    @Test func laterOptionsDoNotChangeTheTextOfADescriptor() throws {
        let parsed = try schema(
            "message M { optional bool a = 1 [retention = RETENTION_SOURCE, debug_redact = true]; }")
        #expect(try parsed.reloaded().storedText(normalized: false).contains("a = 1 [debug_redact = true];"))
    }

    @Test func aHyphenInAnOptionIsASignOrPartOfAKey() throws {
        #expect(
            try schema("option o = { a-1 b-c: 2 };").storedText(normalized: false).contains(
                "a: -1,\n  b-c: 2"))
    }

    @Test func builtInTypesNeedNoReference() throws {
        let names = """
            CalendarPeriod Color Date DateTime DayOfWeek Decimal Expr Fraction Interval LatLng LocalizedText \
            Money Month PhoneNumber PostalAddress Quaternion TimeOfDay
            """
        let others = [
            "confluent.type.Decimal", "confluent.type.Variant", "google.protobuf.Api", "pb.JavaFeatures",
            "google.protobuf.compiler.Version",
        ]
        for type in names.split(separator: " ").map({ "google.type.\($0)" }) + others {
            #expect(refusal("message M { optional \(type) f = 1; }") == "accepted")
        }
    }

    @Test func refusalsNameTheCause() {
        func many(_ text: String) -> String { String(repeating: text, count: 2000) }
        let cases: KeyValuePairs<String, String> = [
            "": "empty",
            "message M {\n  optional int32 a = ; }": "line 2, column 22",
            "edition = '1999';": "edition is not supported",
            Base64.encode(field(12, "editions".utf8)): "edition is not supported",
            "AAAA": "neither .proto text nor",
            Base64.encode(field(4, field(1, "A {} message B".utf8))): "not a valid name",
            "import 'x'; message M { optional X x = 1; }": "\"x\" is not among the references",
            "message M {\n optional X x = 1; }": "line 2, column 11: \"X\" is not defined",
            "message M {}\nenum M {}": "line 2, column 6: \"M\" is already defined",
            "option a = { b: 'é' c: }": "line 1, column 24: Expected a value",
            "message M { int32 a = 1; }": "line 1, column 13",
            "\n/*/": "line 2, column 1: The comment does not end",
            many("message M {"): "nested more than",
            "option (a) = {\(many("a <"))": "nested more than",
            "option (a)\(many(".(a)")) = 1;": "nested more than",
            "package a\(many(".a"));": "too long",
            "message M { extensions \(many("1,")) 1 [\(many("a = 1,")) a = 1]; }": "too many",
        ]
        for (text, cause) in cases { #expect(refusal(text).contains(cause)) }
        #expect(refusal("import 'a';", imports: ["a": "import 'b';", "b": "import 'a';"]).contains("cycle"))
    }

    @Test(arguments: ["[]", "[[]]", "{}", "1"], [32, 50_000])
    func aLongOptionNameIsRefusedWithAnyValue(value: String, parts: Int) {
        let option = "features\(String(repeating: ".a", count: parts)) = \(value)"
        for text in ["option \(option);", "\(proto3) message M { bool b = 1 [\(option)]; }"] {
            #expect(refusal(text).hasSuffix("An option is nested more than 32 levels deep."))
        }
    }
}
