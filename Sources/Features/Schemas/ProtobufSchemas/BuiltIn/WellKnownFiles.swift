/// The declarations in google/protobuf, other than descriptor.proto, by file.
enum WellKnownFiles {
    /// These are proto3.
    static let types: KeyValuePairs<String, [String]> = [
        "any": [Declare.message("Any", "string type_url; bytes value")],
        "api": [
            "import 'google/protobuf/source_context.proto';", "import 'google/protobuf/type.proto';",
            Declare.message(
                "Api",
                """
                string name; repeated Method methods; repeated Option options; string version;
                SourceContext source_context; repeated Mixin mixins; Syntax syntax; string edition
                """),
            Declare.message(
                "Method",
                """
                string name; string request_type_url; bool request_streaming; string response_type_url;
                bool response_streaming; repeated Option options; Syntax syntax; string edition
                """), Declare.message("Mixin", "string name; string root"),
        ],
        "duration": [Declare.message("Duration", "int64 seconds; int32 nanos")],
        "empty": [Declare.message("Empty", "")],
        "field_mask": [Declare.message("FieldMask", "repeated string paths")],
        "source_context": [Declare.message("SourceContext", "string file_name")],
        "struct": [
            Declare.message("Struct", "map<string, Value> fields"),
            Declare.message(
                "Value", "", "oneof kind {",
                Declare.fields(
                    """
                    NullValue null_value; double number_value; string string_value; bool bool_value;
                    Struct struct_value; ListValue list_value
                    """), "}"), Declare.message("ListValue", "repeated Value values"),
            Declare.enumeration("NullValue", "NULL_VALUE"),
        ],
        "timestamp": [Declare.message("Timestamp", "int64 seconds; int32 nanos")],
        "type": [
            "import 'google/protobuf/any.proto';", "import 'google/protobuf/source_context.proto';",
            Declare.message(
                "Type",
                """
                string name; repeated Field fields; repeated string oneofs; repeated Option options;
                SourceContext source_context; Syntax syntax; string edition
                """),
            Declare.message(
                "Field",
                """
                Kind kind; Cardinality cardinality; int32 number; string name; string type_url = 6;
                int32 oneof_index; bool packed; repeated Option options; string json_name;
                string default_value
                """,
                Declare.enumeration(
                    "Kind", prefix: "TYPE_",
                    """
                    UNKNOWN DOUBLE FLOAT INT64 UINT64 INT32 FIXED64 FIXED32 BOOL STRING GROUP MESSAGE BYTES
                    UINT32 ENUM SFIXED32 SFIXED64 SINT32 SINT64
                    """),
                Declare.enumeration(
                    "Cardinality", prefix: "CARDINALITY_", "UNKNOWN OPTIONAL REQUIRED REPEATED")),
            Declare.message(
                "Enum",
                """
                string name; repeated EnumValue enumvalue; repeated Option options;
                SourceContext source_context; Syntax syntax; string edition
                """), Declare.message("EnumValue", "string name; int32 number; repeated Option options"),
            Declare.message("Option", "string name; Any value"),
            Declare.enumeration("Syntax", prefix: "SYNTAX_", "PROTO2 PROTO3 EDITIONS"),
        ],
        "wrappers": [
            Declare.message("DoubleValue", "double value"), Declare.message("FloatValue", "float value"),
            Declare.message("Int64Value", "int64 value"), Declare.message("UInt64Value", "uint64 value"),
            Declare.message("Int32Value", "int32 value"), Declare.message("UInt32Value", "uint32 value"),
            Declare.message("BoolValue", "bool value"), Declare.message("StringValue", "string value"),
            Declare.message("BytesValue", "bytes value"),
        ],
    ]

    /// These are proto2, and import descriptor.proto.
    static let forCodeGenerators: KeyValuePairs<String, [String]> = [
        "cpp_features": [
            features("Cpp", number: 1000),
            Declare.message(
                "CppFeatures",
                """
                bool legacy_closed_enum; StringType string_type; bool enum_name_uses_string_view;
                RepeatedType repeated_type
                """, Declare.enumeration("StringType", "STRING_TYPE_UNKNOWN VIEW CORD STRING"),
                Declare.enumeration("RepeatedType", "REPEATED_TYPE_UNKNOWN LEGACY PROXY")),
        ],
        "java_features": [
            features("Java", number: 1001),
            Declare.message(
                "JavaFeatures",
                """
                bool legacy_closed_enum; Utf8Validation utf8_validation; bool large_enum;
                bool use_old_outer_classname_default;
                NestInFileClassFeature.NestInFileClass nest_in_file_class
                """, Declare.enumeration("Utf8Validation", "UTF8_VALIDATION_UNKNOWN DEFAULT VERIFY"),
                Declare.message(
                    "NestInFileClassFeature", "",
                    Declare.enumeration("NestInFileClass", "NEST_IN_FILE_CLASS_UNKNOWN NO YES LEGACY"))),
        ],
        "go_features": [
            features("Go", number: 1002),
            Declare.message(
                "GoFeatures",
                """
                bool legacy_unmarshal_json_enum; APILevel api_level; StripEnumPrefix strip_enum_prefix;
                OptimizeModeFeature.OptimizeMode optimize_mode
                """, Declare.enumeration("APILevel", prefix: "API_", "LEVEL_UNSPECIFIED OPEN HYBRID OPAQUE"),
                Declare.enumeration(
                    "StripEnumPrefix", prefix: "STRIP_ENUM_PREFIX_", "UNSPECIFIED KEEP GENERATE_BOTH STRIP"),
                Declare.message(
                    "OptimizeModeFeature", "",
                    Declare.enumeration("OptimizeMode", "OPTIMIZE_MODE_UNSPECIFIED SPEED CODE_SIZE"))),
        ],
        "compiler/plugin": [
            "package google.protobuf.compiler;",
            Declare.message("Version", "int32 major; int32 minor; int32 patch; string suffix"),
            Declare.message(
                "CodeGeneratorRequest",
                """
                repeated string file_to_generate; string parameter; Version compiler_version;
                repeated FileDescriptorProto proto_file = 15;
                repeated FileDescriptorProto source_file_descriptors = 17
                """),
            Declare.message(
                "CodeGeneratorResponse",
                """
                string error; uint64 supported_features; int32 minimum_edition; int32 maximum_edition;
                repeated File file = 15
                """,
                Declare.enumeration("Feature", prefix: "FEATURE_", "NONE PROTO3_OPTIONAL SUPPORTS_EDITIONS"),
                Declare.message(
                    "File",
                    """
                    string name; string insertion_point; string content = 15;
                    GeneratedCodeInfo generated_code_info
                    """)),
        ],
    ]

    private static func features(_ language: String, number: Int) -> String {
        "package pb; extend google.protobuf.FeatureSet { \(language)Features \(language.lowercased()) = \(number); }"
    }
}
