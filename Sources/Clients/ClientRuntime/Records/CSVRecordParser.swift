package import Client
import JSONValues
package import Vocabulary

/// Turns each row of a CSV file into a JSON object, whose members the header names.
package final class CSVRecordParser: RecordParser {
    package private(set) var header: [UInt8]?
    private let csv: CSVReader
    private let jsonColumns: [String]
    private let null: ExactText?
    private var columns: [(name: String, isJSON: Bool)] = []

    /// - Parameter jsonColumns: hold numbers or other JSON. The others are strings, since a guess would turn 007 into 7.
    /// - Parameter null: the text that stands for null.
    package init(delimiter: UInt8?, jsonColumns: [String], null: String?) {
        (csv, self.jsonColumns, self.null) = (CSVReader(delimiter: delimiter), jsonColumns, null?.exact)
    }

    package func continues(after line: ArraySlice<UInt8>) -> Bool { csv.continues(after: line) }

    package func record(from line: ArraySlice<UInt8>, at time: Timestamp) throws(LineProblem) -> RecordToSend?
    {
        if line.isBlank { return nil }
        guard header != nil else {
            do { try readHeader(line) } catch {
                throw LineProblem("the header: \(error.message)", isFatal: true)
            }
            return nil
        }
        if header?.elementsEqual(line.withoutByteOrderMark) == true {
            throw LineProblem("this row repeats the header; send one file at a time")
        }
        let fields: [String?] = try csv.nullableFields(of: line)
        // Spreadsheets export such rows after the last real one.
        if fields.count > 1, fields.allSatisfy({ $0?.isEmpty != false }) { return nil }
        guard fields.count == columns.count else {
            throw LineProblem("the row has \(fields.count) fields, and the header has \(columns.count)")
        }
        var value: [UInt8] = [UInt8(ascii: "{")]
        var hasUnnamedField: Bool = false
        for (column, nullable) in zip(columns, fields) {
            let field: String = nullable ?? ""
            if column.name.isEmpty {
                if field.isEmpty { continue }
                if exchange(&hasUnnamedField, with: true) {
                    throw LineProblem("two columns with values have no name")
                }
            }
            if value.count > 1 { value.append(UInt8(ascii: ",")) }
            Escape.appendJSON(column.name, to: &value)
            value.append(UInt8(ascii: ":"))
            if field.exact == null && nullable != "" || column.isJSON && field.isEmpty {
                value.append(text: "null")
            } else if column.isJSON {
                guard Self.isJSON(field) else {
                    throw LineProblem("column \(column.name) is not a number or other JSON")
                }
                value.append(text: field)
            } else {
                Escape.appendJSON(field, to: &value)
            }
        }
        value.append(UInt8(ascii: "}"))
        return RecordToSend(value: value, timestamp: time)
    }

    private func readHeader(_ line: ArraySlice<UInt8>) throws(LineProblem) {
        if line.starts(with: "sep=".utf8) { throw LineProblem("this line is for Excel; remove it") }
        let names: [String] = try csv.fields(of: line).map(\.trimmed)
        var seen: Set<ExactText> = []
        if let name = names.first(where: { !seen.insert($0.exact).inserted && !$0.isEmpty }) {
            throw LineProblem("two columns are named '\(name)'; the first row must name each column once")
        }
        if let name = jsonColumns.first(where: { !seen.contains($0.exact) }) {
            throw LineProblem("no column is named '\(name)'")
        }
        columns = names.map { ($0, jsonColumns.contains($0)) }
        header = Array(line)
    }

    private static func isJSON(_ text: String) -> Bool {
        let tokens: JSONTokens? = Array(text.utf8).withUnsafeBytes {
            try? JSONTokens($0, syntax: JSONTokens.Syntax(depthMax: JSON.depthMax))
        }
        return tokens?.hasNonFinite == false && text.unicodeScalars.first != "\u{FEFF}"
    }
}
