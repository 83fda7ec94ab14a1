package import Client
package import Vocabulary

/// Turns a line of `produce`'s input into a record.
package protocol RecordParser {
    /// - Parameter time: the timestamp of a record that has none of its own.
    /// - Returns: nil for a blank line that cannot be a record.
    func record(from line: ArraySlice<UInt8>, at time: Timestamp) throws(LineProblem) -> RecordToSend?

    /// Whether the record goes on after this line, which includes its line feed. It is called for each line in turn.
    func continues(after line: ArraySlice<UInt8>) -> Bool

    /// The line without which the others cannot be read.
    var header: [UInt8]? { get }
}

extension RecordParser {
    package func continues(after line: ArraySlice<UInt8>) -> Bool { false }
    package var header: [UInt8]? { nil }
}

extension ArraySlice<UInt8> {
    package var isBlank: Bool {
        allSatisfy { $0 == UInt8(ascii: " ") || $0 == UInt8(ascii: "\t") || $0 == UInt8(ascii: "\r") }
    }
}

/// A line is a value, or a key and a value around a separator.
package struct TextRecordParser: RecordParser {
    private let separator: [UInt8]?
    private let null: [UInt8]?

    /// - Parameter null: the text that stands for a null key or value.
    package init(separator: [UInt8]?, null: [UInt8]?) {
        self.separator = separator
        self.null = null
    }

    package func record(from line: ArraySlice<UInt8>, at time: Timestamp) throws(LineProblem) -> RecordToSend?
    {
        guard let separator else { return RecordToSend(value: field(line), timestamp: time) }
        guard let index = find(separator, in: line) else {
            if line.isBlank { return nil }
            throw LineProblem(
                "no key separator '\(String(decoding: separator, as: UTF8.self))'; add it, or check --key-separator"
            )
        }
        return RecordToSend(
            key: field(line[..<index]), value: field(line[(index + separator.count)...]), timestamp: time)
    }

    private func field(_ bytes: ArraySlice<UInt8>) -> [UInt8]? {
        let bytes = Array(bytes)
        return bytes == null ? nil : bytes
    }

    private func find(_ needle: [UInt8], in line: ArraySlice<UInt8>) -> Int? {
        var from = line.startIndex
        while let first = line[from...].firstIndex(of: needle[0]) {
            if line[first...].starts(with: needle) { return first }
            from = first + 1
        }
        return nil
    }
}
