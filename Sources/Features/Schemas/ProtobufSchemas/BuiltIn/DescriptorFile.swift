import SchemaModel

/// google/protobuf/descriptor.proto, which declares descriptors and the standard options.
enum DescriptorFile {
    static let name: String = "google/protobuf/descriptor.proto"
    static let text: String = "package google.protobuf;" + declarations.joined()
    static let symbols: FileSymbols = BuiltInFiles.symbols(of: name)

    /// Checks that the bytes encode a FileDescriptorProto, possibly of a later release.
    static func check(_ bytes: [UInt8]) throws(InvalidSchema) {
        do {
            try PayloadValidator(table, isStrict: false).validate(bytes[...], as: 0)
        } catch {
            if error.isOverLimit { throw InvalidSchema("In the descriptor, \(error.reason).") }
            throw InvalidSchema(
                "The schema is neither .proto text nor a base64 FileDescriptorProto: \(error)")
        }
    }

    private static let table: WireTable = WireTable(
        roots: symbols.indexed.filter { $0.type.name == "FileDescriptorProto" },
        symbols: SymbolTable([symbols]))

    /// The stored text of a descriptor has its options in the order of `list`.
    @inline(never) private static func options(_ owner: String, _ list: String, _ nested: String...) -> String
    {
        Declare.message(
            owner + "Options", list + "; repeated UninterpretedOption uninterpreted_option = 999",
            "extensions 990 to 998, 1000 to max;", nested.joined())
    }

    private static let declarations: [String] = [
        Declare.message("FileDescriptorSet", "repeated FileDescriptorProto file", "extensions 536000000;"),
        Declare.message(
            "FileDescriptorProto",
            """
            string name; string package; repeated string dependency;
            repeated DescriptorProto message_type; repeated EnumDescriptorProto enum_type;
            repeated ServiceDescriptorProto service; repeated FieldDescriptorProto extension;
            FileOptions options; SourceCodeInfo source_code_info; repeated int32 public_dependency;
            repeated int32 weak_dependency; string syntax; Edition edition = 14;
            repeated string option_dependency
            """),
        Declare.message(
            "DescriptorProto",
            """
            string name; repeated FieldDescriptorProto field; repeated DescriptorProto nested_type;
            repeated EnumDescriptorProto enum_type; repeated ExtensionRange extension_range;
            repeated FieldDescriptorProto extension; MessageOptions options;
            repeated OneofDescriptorProto oneof_decl; repeated ReservedRange reserved_range;
            repeated string reserved_name; SymbolVisibility visibility
            """, Declare.message("ExtensionRange", "int32 start; int32 end; ExtensionRangeOptions options"),
            Declare.message("ReservedRange", "int32 start; int32 end")),
        options(
            "ExtensionRange",
            """
            repeated Declaration declaration = 2; FeatureSet features = 50;
            VerificationState verification = 3
            """,
            Declare.message(
                "Declaration", "int32 number; string full_name; string type; bool reserved = 5; bool repeated"
            ), Declare.enumeration("VerificationState", "DECLARATION UNVERIFIED")),
        Declare.message(
            "FieldDescriptorProto",
            """
            string name; string extendee; int32 number; Label label; Type type; string type_name;
            string default_value; FieldOptions options; int32 oneof_index; string json_name;
            bool proto3_optional = 17
            """,
            Declare.enumeration(
                "Type", prefix: "TYPE_",
                """
                DOUBLE=1 FLOAT INT64 UINT64 INT32 FIXED64 FIXED32 BOOL STRING GROUP MESSAGE BYTES UINT32
                ENUM SFIXED32 SFIXED64 SINT32 SINT64
                """), Declare.enumeration("Label", prefix: "LABEL_", "OPTIONAL=1 REQUIRED REPEATED")),
        Declare.message("OneofDescriptorProto", "string name; OneofOptions options"),
        Declare.message(
            "EnumDescriptorProto",
            """
            string name; repeated EnumValueDescriptorProto value; EnumOptions options;
            repeated EnumReservedRange reserved_range; repeated string reserved_name;
            SymbolVisibility visibility
            """, Declare.message("EnumReservedRange", "int32 start; int32 end")),
        Declare.message("EnumValueDescriptorProto", "string name; int32 number; EnumValueOptions options"),
        Declare.message(
            "ServiceDescriptorProto",
            "string name; repeated MethodDescriptorProto method; ServiceOptions options"),
        Declare.message(
            "MethodDescriptorProto",
            """
            string name; string input_type; string output_type; MethodOptions options;
            bool client_streaming; bool server_streaming
            """),
        options(
            "File",
            """
            string java_package; string java_outer_classname = 8; bool java_multiple_files = 10;
            bool java_generate_equals_and_hash = 20; bool java_string_check_utf8 = 27;
            OptimizeMode optimize_for = 9; string go_package = 11; bool cc_generic_services = 16;
            bool java_generic_services; bool py_generic_services; bool php_generic_services = 42;
            bool deprecated = 23; bool cc_enable_arenas = 31; string objc_class_prefix = 36;
            string csharp_namespace; string swift_prefix = 39; string php_class_prefix;
            string php_namespace; string php_metadata_namespace = 44; string ruby_package;
            FeatureSet features = 50
            """, Declare.enumeration("OptimizeMode", "SPEED=1 CODE_SIZE LITE_RUNTIME")),
        options(
            "Message",
            """
            bool message_set_wire_format; bool no_standard_descriptor_accessor; bool deprecated;
            bool map_entry = 7; bool deprecated_legacy_json_field_conflicts = 11; FeatureSet features
            """),
        options(
            "Field",
            """
            CType ctype; bool packed; JSType jstype = 6; bool lazy = 5; bool unverified_lazy = 15;
            bool deprecated = 3; bool weak = 10; bool debug_redact = 16; OptionRetention retention;
            repeated OptionTargetType targets = 19; repeated EditionDefault edition_defaults;
            FeatureSet features; FeatureSupport feature_support
            """, Declare.enumeration("CType", "STRING CORD STRING_PIECE"),
            Declare.enumeration("JSType", prefix: "JS_", "NORMAL STRING NUMBER"),
            Declare.enumeration("OptionRetention", prefix: "RETENTION_", "UNKNOWN RUNTIME SOURCE"),
            Declare.enumeration(
                "OptionTargetType", prefix: "TARGET_TYPE_",
                "UNKNOWN FILE EXTENSION_RANGE MESSAGE FIELD ONEOF ENUM ENUM_ENTRY SERVICE METHOD"),
            Declare.message("EditionDefault", "string value = 2; Edition edition"),
            Declare.message(
                "FeatureSupport",
                """
                Edition edition_introduced; Edition edition_deprecated; string deprecation_warning;
                Edition edition_removed; string removal_error
                """)),
        options("Oneof", "FeatureSet features"),
        options(
            "Enum",
            """
            bool allow_alias = 2; bool deprecated; bool deprecated_legacy_json_field_conflicts = 6;
            FeatureSet features
            """),
        options(
            "EnumValue",
            """
            bool deprecated; FeatureSet features; bool debug_redact;
            FieldOptions.FeatureSupport feature_support
            """),
        options("Service", "bool deprecated = 33; FeatureSet features"),
        options(
            "Method", "bool deprecated = 33; IdempotencyLevel idempotency_level; FeatureSet features",
            Declare.enumeration("IdempotencyLevel", "IDEMPOTENCY_UNKNOWN NO_SIDE_EFFECTS IDEMPOTENT")),
        Declare.message(
            "UninterpretedOption",
            """
            repeated NamePart name = 2; string identifier_value; uint64 positive_int_value;
            int64 negative_int_value; double double_value; bytes string_value; string aggregate_value
            """, Declare.message("NamePart", "required string name_part; required bool is_extension")),
        Declare.message(
            "FeatureSet",
            """
            FieldPresence field_presence; EnumType enum_type;
            RepeatedFieldEncoding repeated_field_encoding; Utf8Validation utf8_validation;
            MessageEncoding message_encoding; JsonFormat json_format;
            EnforceNamingStyle enforce_naming_style;
            VisibilityFeature.DefaultSymbolVisibility default_symbol_visibility;
            ProtoLimitsFeature.EnforceProtoLimits enforce_proto_limits
            """, "extensions 1000 to 10000;",
            Declare.enumeration("FieldPresence", "FIELD_PRESENCE_UNKNOWN EXPLICIT IMPLICIT LEGACY_REQUIRED"),
            Declare.enumeration("EnumType", "ENUM_TYPE_UNKNOWN OPEN CLOSED"),
            Declare.enumeration("RepeatedFieldEncoding", "REPEATED_FIELD_ENCODING_UNKNOWN PACKED EXPANDED"),
            Declare.enumeration("Utf8Validation", "UTF8_VALIDATION_UNKNOWN VERIFY=2 NONE"),
            Declare.enumeration("MessageEncoding", "MESSAGE_ENCODING_UNKNOWN LENGTH_PREFIXED DELIMITED"),
            Declare.enumeration("JsonFormat", "JSON_FORMAT_UNKNOWN ALLOW LEGACY_BEST_EFFORT"),
            Declare.enumeration(
                "EnforceNamingStyle", "ENFORCE_NAMING_STYLE_UNKNOWN STYLE2024 STYLE_LEGACY STYLE2026"),
            Declare.message(
                "VisibilityFeature", "",
                Declare.enumeration(
                    "DefaultSymbolVisibility",
                    "DEFAULT_SYMBOL_VISIBILITY_UNKNOWN EXPORT_ALL EXPORT_TOP_LEVEL LOCAL_ALL STRICT")),
            Declare.message(
                "ProtoLimitsFeature", "",
                Declare.enumeration(
                    "EnforceProtoLimits", "PROTO_LIMITS_UNKNOWN LEGACY_NO_EXPLICIT_LIMITS PROTO_LIMITS2026"))),
        Declare.message(
            "FeatureSetDefaults",
            """
            repeated FeatureSetEditionDefault defaults; Edition minimum_edition = 4;
            Edition maximum_edition
            """,
            Declare.message(
                "FeatureSetEditionDefault",
                "Edition edition = 3; FeatureSet overridable_features; FeatureSet fixed_features")),
        Declare.message(
            "SourceCodeInfo", "repeated Location location", "extensions 536000000;",
            Declare.message(
                "Location",
                """
                repeated int32 path; repeated int32 span; string leading_comments;
                string trailing_comments; repeated string leading_detached_comments = 6
                """)),
        Declare.message(
            "GeneratedCodeInfo", "repeated Annotation annotation",
            Declare.message(
                "Annotation",
                "repeated int32 path; string source_file; int32 begin; int32 end; Semantic semantic",
                Declare.enumeration("Semantic", "NONE SET ALIAS"))),
        Declare.enumeration(
            "Edition", prefix: "EDITION_",
            """
            UNKNOWN 1_TEST_ONLY 2_TEST_ONLY LEGACY=900 PROTO2=998 PROTO3 2023 2024 2026 UNSTABLE=9999
            99997_TEST_ONLY=99997 99998_TEST_ONLY 99999_TEST_ONLY MAX=2147483647
            """),
        Declare.enumeration("SymbolVisibility", prefix: "VISIBILITY_", "UNSET LOCAL EXPORT"),
    ]
}
