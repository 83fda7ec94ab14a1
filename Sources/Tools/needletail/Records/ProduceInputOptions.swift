import ArgumentParser
import ClientRuntime
import CommandSupport

/// How `produce` reads its lines.
struct ProduceInputOptions: ParsableArguments {
    enum Format: String, ExpressibleByArgument, CaseIterable { case text, json, csv }
    enum Field: String, ExpressibleByArgument, CaseIterable { case partition, timestamp }

    @Option(name: .shortAndLong, help: "The format of each line.") var format: Format = .text
    @Option(
        name: [.customShort("K"), .long],
        help:
            "Split each line into key and value at this text, which may contain \\t, \\0 and \\xHH. (default: no key)"
    )
    var keySeparator: String?
    @Option(help: ArgumentHelp("Give every record this key.", valueName: "text")) var key: String?
    @Option(
        help: ArgumentHelp(
            "Take the key from this CSV column, or this field of a JSON value.", valueName: "name"))
    var keyField: String?
    @Option(
        help: ArgumentHelp(
            "The delimiter of CSV. (default: the header's comma, semicolon or tab)", valueName: "character"))
    var delimiter: String?
    @Option(
        help: ArgumentHelp(
            "This CSV column holds numbers or other JSON, not strings. May be repeated.", valueName: "name"))
    var jsonColumn: [String] = []
    @Option(help: "Send a key, value or CSV field that equals this text as null, as for a tombstone.")
    var null: String?
    @Flag(help: "Keep a byte order mark and carriage returns: only a line feed ends a line.") var raw: Bool =
        false
    @Option(help: ArgumentHelp("Ignore this field of the JSON records. May be repeated.", valueName: "field"))
    var ignore: [Field] = []
    @Flag(
        help: "Send JSON records even if the topic's retention deletes them at once, or before the originals."
    )
    var allowExpired: Bool = false
    @Flag(help: "Send JSON records with schema ids from another cluster, whose registry has the same ids.")
    var keepSchemaIds: Bool = false

    func validate() throws {
        if keySeparator == "" { throw ValidationError("--key-separator must not be empty.") }
        if separator?.contains(UInt8(ascii: "\n")) == true {
            throw ValidationError("--key-separator must not contain a line feed.")
        }
        if format == .json, keySeparator != nil || null != nil || raw {
            throw ValidationError("--key-separator, --null and --raw do not apply to --format json.")
        }
        if format == .csv, keySeparator != nil || raw {
            throw ValidationError("--key-separator and --raw do not apply to --format csv. Use --key-field.")
        }
        if format != .json, !ignore.isEmpty { throw ValidationError("--ignore requires --format json.") }
        if format != .json, allowExpired { throw ValidationError("--allow-expired requires --format json.") }
        if format != .json, keepSchemaIds {
            throw ValidationError("--keep-schema-ids requires --format json.")
        }
        if format != .csv, delimiter != nil || !jsonColumn.isEmpty {
            throw ValidationError("--delimiter and --json-column require --format csv.")
        }
        if let bytes = Self.unescaped(delimiter),
            bytes.count != 1 || bytes[0] > 127 || "\"\r\n".utf8.contains(bytes[0])
        {
            throw ValidationError("--delimiter takes one ASCII character, such as | or \\t.")
        }
        if [key, keyField, keySeparator].count(where: { $0 != nil }) > 1 {
            throw ValidationError("Specify only one of --key, --key-field and --key-separator.")
        }
    }

    var hasKeys: Bool { format == .json || key != nil || keyField != nil || keySeparator != nil }

    var lines: LineReader { LineReader(isRaw: raw) }

    /// - Parameter encodesKeys: a schema for keys follows, which takes JSON.
    func parser(encodesKeys: Bool) -> any RecordParser {
        let source: KeyingParser.Source? =
            key.map { .text($0) } ?? keyField.map { .field($0, asJSON: encodesKeys) }
        return source.map { KeyingParser(formatParser, $0) } ?? formatParser
    }

    private var formatParser: any RecordParser {
        switch format {
        case .csv:
            CSVRecordParser(delimiter: Self.unescaped(delimiter)?.first, jsonColumns: jsonColumn, null: null)
        case .text: TextRecordParser(separator: separator, null: null.map { Array($0.utf8) })
        case .json:
            JSONRecordParser(
                keepsPartitions: !ignore.contains(.partition), keepsTimestamps: !ignore.contains(.timestamp))
        }
    }

    private var separator: [UInt8]? { Self.unescaped(keySeparator) }

    /// Any other backslash stands for itself.
    private static func unescaped(_ text: String?) -> [UInt8]? {
        guard var rest = text.map({ Array($0.utf8)[...] }) else { return nil }
        var bytes: [UInt8] = []
        while let first = rest.first {
            var (byte, length) = (first, 1)
            let digits = String(decoding: rest.dropFirst(2).prefix(2), as: UTF8.self)
            if rest.starts(with: "\\t".utf8) {
                (byte, length) = (UInt8(ascii: "\t"), 2)
            } else if rest.starts(with: "\\0".utf8) {
                (byte, length) = (0, 2)
            } else if rest.starts(with: "\\x".utf8), digits.count(where: \.isHexDigit) == 2 {
                (byte, length) = (UInt8(digits, radix: 16) ?? 0, 4)
            }
            bytes.append(byte)
            rest.removeFirst(length)
        }
        return bytes
    }
}
