import SchemaModel
import Vocabulary

/// The files that clients import without registering them, with only the names, numbers and types that their encoding
/// depends on.
enum BuiltInFiles {
    static let meta: String = "confluent/meta.proto"

    static let texts: [ExactText: String] = {
        var texts: [ExactText: String] = [DescriptorFile.name.exact: DescriptorFile.text]
        for (name, body) in WellKnownFiles.types {
            texts[wellKnownPath(name)] = "syntax = 'proto3'; package google.protobuf; \(body.joined())"
        }
        for (name, body) in WellKnownFiles.forCodeGenerators {
            texts[wellKnownPath(name)] = "import '\(DescriptorFile.name)'; \(body.joined())"
        }
        for (path, body) in declarations {
            let package = path.split(separator: "/").dropLast().joined(separator: ".")
            texts[path + ".proto"] = "syntax = 'proto3'; package \(package); \(body)"
        }
        return texts
    }()

    static let fileNamesByType: [String: String] = {
        var names: [String: String] = [:]
        for name in texts.keys {
            for type in symbols(of: name.text).byName.keys { names[type] = name.text }
        }
        return names
    }()

    /// Whether a reference of this name takes precedence.
    static func isReplaceable(_ name: String) -> Bool { !fixed.contains(name.exact) }

    /// Protobuf runtimes lack these files, and clients do not fetch them.
    static func declaresLanguageFeatures(_ name: String) -> Bool {
        name.hasPrefix("google/protobuf/") && name.hasSuffix("_features.proto")
    }

    /// The file by itself, without its imports.
    static func symbols(of name: String) -> FileSymbols {
        do {
            let file = try FileParser.parse(texts[name] ?? "", isNew: false)
            return FileSymbols(Linker(file, imports: []).file, importName: name)
        } catch {
            preconditionFailure("The built-in file \(name) is invalid: \(error.reason)")
        }
    }

    private static let fixed: Set<ExactText> = Set(
        WellKnownFiles.types.map { wellKnownPath($0.key) } + [meta.exact])

    private static func wellKnownPath(_ name: String) -> ExactText { "google/protobuf/\(name).proto".exact }

    private static let declarations: KeyValuePairs<String, String> = [
        "confluent/meta": """
        import "google/protobuf/descriptor.proto";
        \(Declare.message("Meta", "string doc; map<string, string> params; repeated string tags; repeated Rule rules"))
        \(Declare.message("Rule", "string name; string doc; string expr; string sql"))
        extend google.protobuf.FileOptions { Meta file_meta = 1088; }
        extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
        extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
        extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
        extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }
        """,
        "confluent/type/decimal": Declare.message("Decimal", "bytes value; uint32 precision; int32 scale"),
        "confluent/type/variant": Declare.message("Variant", "bytes metadata; bytes value"),
        // Older Python clients use this path.
        "confluent/types/decimal": "import public 'confluent/type/decimal.proto';",
        "google/type/calendar_period": Declare.enumeration(
            "CalendarPeriod", "CALENDAR_PERIOD_UNSPECIFIED DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR"),
        "google/type/color": "import 'google/protobuf/wrappers.proto';"
            + Declare.message("Color", "float red; float green; float blue; google.protobuf.FloatValue alpha"),
        "google/type/date": Declare.message("Date", "int32 year; int32 month; int32 day"),
        "google/type/datetime": """
        import "google/protobuf/duration.proto";
        message DateTime {
          \(Declare.fields("int32 year; int32 month; int32 day; int32 hours; int32 minutes; int32 seconds; int32 nanos"))
          oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }
        }
        \(Declare.message("TimeZone", "string id; string version"))
        """,
        "google/type/dayofweek": Declare.enumeration(
            "DayOfWeek", "DAY_OF_WEEK_UNSPECIFIED MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY"),
        "google/type/decimal": Declare.message("Decimal", "string value"),
        "google/type/expr": Declare.message(
            "Expr", "string expression; string title; string description; string location"),
        "google/type/fraction": Declare.message("Fraction", "int64 numerator; int64 denominator"),
        "google/type/interval": "import 'google/protobuf/timestamp.proto';"
            + Declare.message(
                "Interval", "google.protobuf.Timestamp start_time; google.protobuf.Timestamp end_time"),
        "google/type/latlng": Declare.message("LatLng", "double latitude; double longitude"),
        "google/type/localized_text": Declare.message("LocalizedText", "string text; string language_code"),
        "google/type/money": Declare.message("Money", "string currency_code; int64 units; int32 nanos"),
        "google/type/month": Declare.enumeration(
            "Month",
            """
            MONTH_UNSPECIFIED JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER \
            NOVEMBER DECEMBER
            """),
        "google/type/phone_number": """
        message PhoneNumber {
          oneof kind { string e164_number = 1; ShortCode short_code = 2; }
          string extension = 3;
          \(Declare.message("ShortCode", "string region_code; string number"))
        }
        """,
        "google/type/postal_address": Declare.message(
            "PostalAddress",
            """
            int32 revision; string region_code; string language_code; string postal_code; string sorting_code;
            string administrative_area; string locality; string sublocality; repeated string address_lines;
            repeated string recipients; string organization
            """),
        "google/type/quaternion": Declare.message("Quaternion", "double x; double y; double z; double w"),
        "google/type/timeofday": Declare.message(
            "TimeOfDay", "int32 hours; int32 minutes; int32 seconds; int32 nanos"),
    ]
}
