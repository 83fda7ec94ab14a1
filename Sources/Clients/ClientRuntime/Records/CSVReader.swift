import CCSV

/// Reads the rows of one CSV file (RFC 4180), with libcsv.
package final class CSVReader {
    private struct Parsed {
        var fields: [String?] = []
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
        var parser: csv_parser = openRow.take() ?? parser(delimiter ?? Self.delimiters[0])
        if Self.feed(line, to: &parser)?.rowCount == 0 { openRow = parser } else { csv_free(&parser) }
        return openRow != nil
    }

    /// - Parameter row: without its line ending.
    package func fields(of row: ArraySlice<UInt8>) throws(LineProblem) -> [String] {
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
            throw LineProblem(
                "a quote is misplaced or not closed; put a field with quotes in quotes, and double those inside"
            )
        }
        guard parsed.rowCount == 1 else {
            throw LineProblem("the row has a carriage return outside quotes; end the rows with line feeds")
        }
        guard !parsed.fields.contains(nil) else {
            throw LineProblem(
                "the row is not UTF-8; convert the file, as with 'iconv -f WINDOWS-1252 -t UTF-8'")
        }
        return parsed.fields.compactMap { $0 }
    }

    private func parse(_ row: ArraySlice<UInt8>, _ delimiter: UInt8) -> Parsed? {
        var parser: csv_parser = parser(delimiter)
        defer { csv_free(&parser) }
        return Self.feed(row + [UInt8(ascii: "\n")], to: &parser)
    }

    private func parser(_ delimiter: UInt8) -> csv_parser {
        var parser: csv_parser = csv_parser()
        csv_init(&parser, UInt8(CSV_STRICT))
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
                        target?.assumingMemoryBound(to: Parsed.self).pointee.fields.append(
                            String(
                                validating: UnsafeRawBufferPointer(start: field, count: size), as: UTF8.self))
                    }, { _, target in target?.assumingMemoryBound(to: Parsed.self).pointee.rowCount += 1 },
                    target)
            }
        }
        return count == text.count ? parsed : nil
    }
}
