package import Client
import JSONValues
package import Vocabulary

/// Sets the keys of another parser's records.
package struct KeyingParser: RecordParser {
    package enum Source {
        case text(String)
        /// A member of the JSON object that is the value. A schema for keys needs it as JSON, with a string's quotes.
        case field(String, asJSON: Bool)
    }

    private let parser: any RecordParser
    private let source: Source

    package init(_ parser: any RecordParser, _ source: Source) {
        (self.parser, self.source) = (parser, source)
    }

    package var header: [UInt8]? { parser.header }

    package func continues(after line: ArraySlice<UInt8>) -> Bool { parser.continues(after: line) }

    package func record(from line: ArraySlice<UInt8>, at time: Timestamp) throws(LineProblem) -> RecordToSend?
    {
        guard var record = try parser.record(from: line, at: time) else { return nil }
        switch source {
        case .text(let text): record.key = Array(text.utf8)
        case .field(let name, let asJSON):
            if line.isBlank { return nil }
            record.key = try Self.field(name, of: record.value ?? [], asJSON: asJSON).map { Array($0.utf8) }
        }
        // A copied record's partition was chosen for its former key.
        record.partition = nil
        return record
    }

    private static func field(_ name: String, of value: [UInt8], asJSON: Bool) throws(LineProblem) -> String?
    {
        let object: JSON
        do { object = try JSON.parseLeniently(value) } catch {
            throw LineProblem(
                "--key-field needs a JSON value, but it has \(error.reason) at column \(error.column)")
        }
        switch object[name] {
        case nil:
            let names: String = object.members.prefix(20).map(\.0).joined(separator: ", ")
            throw LineProblem("the value has no field '\(name)'" + (names.isEmpty ? "" : ", only \(names)"))
        case .null?: return nil
        // Compaction would keep only one of all such records.
        case .string(let text)? where text.isEmpty:
            throw LineProblem("field \(name) is empty; for no key, make it null, as --null '' does in CSV")
        case .string(let text)? where !asJSON: return text
        case .number?:
            throw LineProblem("field \(name) is a fraction, which has many spellings; make it a string")
        case let other?: return other.description
        }
    }
}
