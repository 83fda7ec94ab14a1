import CCSV

/// Reads the rows of one CSV file (RFC 4180), with libcsv.
package final class CSVReader {
    private struct Parsed {
        /// Nil for an empty one without quotes.
        var fields: [String?] = []
        var isUTF8: Bool = true
        var rowCount: Int = 0
    }

    private static let delimiters: [UInt8] = Array(",;\t".utf8)
    private static let quote: UInt8 = UInt8(ascii: "\"")

    private let trimsSpaces: Bool
    /// Unless it is given, the first row decides.
    private var delimiter: UInt8?
    /// Holds the lines so far of a row that has a line break in quotes.
    private var openRow: csv_parser?

    package init(delimiter: UInt8? = nil, trimsSpaces: Bool = false) {
        (self.delimiter, self.trimsSpaces) = (delimiter, trimsSpaces)
    }

    deinit { if var parser = openRow { csv_free(&parser) } }

    /// Whether the row goes on after this line, which includes its line feed. Call it for each line in turn.
    package func continues(after line: ArraySlice<UInt8>) -> Bool {
        guard openRow != nil || line.contains(Self.quote) else { return false }
        if let parser = openRow.take() { return keepsOpen(parser, after: line) }
        return (delimiter.map { [$0] } ?? Self.delimiters).contains {
            keepsOpen(parser($0), after: line.withoutByteOrderMark)
        }
    }

    private func keepsOpen(_ parser: csv_parser, after line: ArraySlice<UInt8>) -> Bool {
        var parser: csv_parser = parser
        if Self.feed(line, to: &parser)?.rowCount == 0 { openRow = parser } else { csv_free(&parser) }
        return openRow != nil
    }

    /// - Parameter row: without its line ending.
    package func fields(of row: ArraySlice<UInt8>) throws(LineProblem) -> [String] {
        try nullableFields(of: row).map { $0 ?? "" }
    }

    /// An empty field without quotes is nil, which is how PostgreSQL writes NULL.
    func nullableFields(of row: ArraySlice<UInt8>) throws(LineProblem) -> [String?] {
        if row.isBlank { return [] }
        if delimiter == nil {
            let fitting: [UInt8] = Self.delimiters.filter { parse(row, $0)?.fields.count ?? 0 > 1 }
            guard fitting.count <= 1 else {
                throw LineProblem(
                    "the row has more than one of comma, semicolon and tab; use only one as the delimiter, and quote the others"
                )
            }
            delimiter = fitting.first ?? Self.delimiters[0]
        }
        guard let parsed = delimiter.flatMap({ parse(row, $0) }), parsed.rowCount > 0 else {
            let others: Int = row.dropLast().count { $0 == UInt8(ascii: "\n") }
            throw LineProblem(
                "a quote is misplaced or not closed"
                    + (others > 0 ? ", which also affects the next \(others) lines" : "")
                    + "; put a field with quotes in quotes, and double those inside")
        }
        guard parsed.rowCount == 1 else {
            throw LineProblem("the row has a carriage return outside quotes; end the rows with line feeds")
        }
        guard parsed.isUTF8 else {
            throw LineProblem(
                "the row is not UTF-8; convert the file, as with 'iconv -f WINDOWS-1252 -t UTF-8'")
        }
        return parsed.fields
    }

    private func parse(_ row: ArraySlice<UInt8>, _ delimiter: UInt8) -> Parsed? {
        var parser: csv_parser = parser(delimiter)
        defer { csv_free(&parser) }
        return Self.feed(row + [UInt8(ascii: "\n")], to: &parser)
    }

    private func parser(_ delimiter: UInt8) -> csv_parser {
        var parser: csv_parser = csv_parser()
        csv_init(&parser, UInt8(CSV_STRICT | CSV_EMPTY_IS_NULL))
        csv_set_delim(&parser, delimiter)
        // The buffer of a field grows by this much.
        csv_set_blk_size(&parser, 64 << 10)
        if !trimsSpaces { csv_set_space_func(&parser) { _ in 0 } }
        return parser
    }

    /// Nil after a syntax error.
    private static func feed(_ text: ArraySlice<UInt8>, to parser: inout csv_parser) -> Parsed? {
        var parsed: Parsed = Parsed()
        let count: Int = withUnsafeMutablePointer(to: &parsed) { target in
            text.withUnsafeBytes { bytes in
                csv_parse(
                    &parser, bytes.baseAddress, bytes.count,
                    { field, size, target in
                        guard let parsed = target?.assumingMemoryBound(to: Parsed.self) else { return }
                        let text: String? = field.flatMap {
                            String(validating: UnsafeRawBufferPointer(start: $0, count: size), as: UTF8.self)
                        }
                        if text == nil, field != nil { parsed.pointee.isUTF8 = false }
                        parsed.pointee.fields.append(text)
                    }, { _, target in target?.assumingMemoryBound(to: Parsed.self).pointee.rowCount += 1 },
                    target)
            }
        }
        return count == text.count ? parsed : nil
    }
}
