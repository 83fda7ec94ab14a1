import SchemaModel
import Vocabulary

/// The files that clients import without registering them. Those that libprotobuf lacks are declared here, with only
/// the names, numbers and types that their encoding depends on.
enum BuiltInFiles {
    static let descriptor: String = "google/protobuf/descriptor.proto"
    private static let meta: String = "confluent/meta.proto"

    static let fileNamesByType: [String: String] = {
        var names: [String: String] = [:]
        for case (let name, .success(let parsed)) in files {
            let members = parsed.file.members
            for type in members.messages.map(\.fullName) + members.enums.map(\.fullName) {
                names[type] = name.text
            }
        }
        return names
    }()

    static func file(_ name: String) throws(InvalidSchema) -> ParsedFile? { try files[name]?.get() }

    /// Whether a reference of this name takes precedence. libprotobuf relies on the contents of the other files.
    static func isReplaceable(_ name: String) -> Bool {
        name.exact == descriptor.exact || !(wellKnown + [meta]).contains { $0.exact == name.exact }
    }

    /// Checks that the bytes encode a FileDescriptorProto, possibly of a later release.
    static func checkDescriptor(_ bytes: [UInt8]) throws(InvalidSchema) {
        guard let (table, message) = descriptorType else {
            throw InvalidSchema("libprotobuf does not contain \(descriptor).")
        }
        do {
            try PayloadValidator(table, isStrict: false).validate(bytes[...], as: message)
        } catch {
            throw InvalidSchema(
                "The schema is neither .proto text nor a base64 FileDescriptorProto: \(error)")
        }
    }

    private static let descriptorType: (table: WireTable, message: Int)? = {
        guard case .success(let parsed) = files[descriptor] else { return nil }
        var symbols = SymbolTable()
        symbols.add(parsed.file, origin: .builtIn)
        return symbols.messageIndexes[".google.protobuf.FileDescriptorProto"].map { (WireTable(symbols), $0) }
    }()

    private static let files: [ExactText: Result<ParsedFile, InvalidSchema>] = {
        var files: [ExactText: Result<ParsedFile, InvalidSchema>] = [:]
        for name in wellKnown {
            files[name] = Result { () throws(InvalidSchema) in try ParsedFile(wellKnown: name) }
        }
        for (path, body) in declarations {
            let package = path.split(separator: "/").dropLast().joined(separator: ".")
            files[path + ".proto"] = Result { () throws(InvalidSchema) in
                try ParsedFile(text: "syntax = 'proto3'; package \(package); \(body)", isNew: false)
            }
        }
        return files
    }()

    private static let wellKnown: [String] = [
        "any", "api", "descriptor", "duration", "empty", "field_mask", "source_context", "struct",
        "timestamp", "type", "wrappers",
    ].map { "google/protobuf/\($0).proto" }

    private static let declarations: KeyValuePairs<String, String> = [
        "confluent/meta": """
        import "google/protobuf/descriptor.proto";
        \(message("Meta", "string doc; map<string, string> params; repeated string tags; repeated Rule rules"))
        \(message("Rule", "string name; string doc; string expr; string sql"))
        extend google.protobuf.FileOptions { Meta file_meta = 1088; }
        extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
        extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
        extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
        extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }
        """,
        "confluent/type/decimal": message("Decimal", "bytes value; uint32 precision; int32 scale"),
        "confluent/type/variant": message("Variant", "bytes metadata; bytes value"),
        // Older Python clients use this path.
        "confluent/types/decimal": "import public 'confluent/type/decimal.proto';",
        "google/type/calendar_period": enumeration(
            "CalendarPeriod", "CALENDAR_PERIOD_UNSPECIFIED DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR"),
        "google/type/color": "import 'google/protobuf/wrappers.proto';"
            + message("Color", "float red; float green; float blue; google.protobuf.FloatValue alpha"),
        "google/type/date": message("Date", "int32 year; int32 month; int32 day"),
        "google/type/datetime": """
        import "google/protobuf/duration.proto";
        message DateTime {
          \(fields("int32 year; int32 month; int32 day; int32 hours; int32 minutes; int32 seconds; int32 nanos"))
          oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }
        }
        \(message("TimeZone", "string id; string version"))
        """,
        "google/type/dayofweek": enumeration(
            "DayOfWeek", "DAY_OF_WEEK_UNSPECIFIED MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY"),
        "google/type/decimal": message("Decimal", "string value"),
        "google/type/expr": message(
            "Expr", "string expression; string title; string description; string location"),
        "google/type/fraction": message("Fraction", "int64 numerator; int64 denominator"),
        "google/type/interval": "import 'google/protobuf/timestamp.proto';"
            + message("Interval", "google.protobuf.Timestamp start_time; google.protobuf.Timestamp end_time"),
        "google/type/latlng": message("LatLng", "double latitude; double longitude"),
        "google/type/localized_text": message("LocalizedText", "string text; string language_code"),
        "google/type/money": message("Money", "string currency_code; int64 units; int32 nanos"),
        "google/type/month": enumeration(
            "Month",
            """
            MONTH_UNSPECIFIED JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER \
            NOVEMBER DECEMBER
            """),
        "google/type/phone_number": """
        message PhoneNumber {
          oneof kind { string e164_number = 1; ShortCode short_code = 2; }
          string extension = 3;
          \(message("ShortCode", "string region_code; string number"))
        }
        """,
        "google/type/postal_address": message(
            "PostalAddress",
            """
            int32 revision; string region_code; string language_code; string postal_code; string sorting_code;
            string administrative_area; string locality; string sublocality; repeated string address_lines;
            repeated string recipients; string organization
            """),
        "google/type/quaternion": message("Quaternion", "double x; double y; double z; double w"),
        "google/type/timeofday": message(
            "TimeOfDay", "int32 hours; int32 minutes; int32 seconds; int32 nanos"),
    ]

    /// Numbers the fields from 1.
    @inline(never) private static func fields(_ list: String) -> String {
        list.split(separator: ";").enumerated().map { "\($1) = \($0 + 1);" }.joined()
    }

    @inline(never) private static func message(_ name: String, _ list: String) -> String {
        "message \(name) { \(fields(list)) }"
    }

    /// Numbers the values from 0.
    @inline(never) private static func enumeration(_ name: String, _ list: String) -> String {
        "enum \(name) { \(list.split(separator: " ").enumerated().map { "\($1) = \($0);" }.joined()) }"
    }
}
