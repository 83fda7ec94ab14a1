import Schemas
import Vocabulary

extension SchemaSource {
    /// Later lines are not broken, which limits what indentation adds.
    private static let lineBreaksMax: Int = 100_000
    private static let indentMax: Int = 40

    /// For people, with a line feed at the end. The registry stores Protobuf in that form, and JSON on one line.
    package var prettyText: String {
        let pretty = format == .protobuf ? text : indentedJSON
        return pretty.exact.hasSuffix("\n") ? pretty : pretty + "\n"
    }

    /// With the references, since two versions may differ only in those.
    var comparedLines: [String] {
        references.map {
            "// reference \(Escape.json($0.name)): \(Escape.json($0.subject)), version \($0.version)"
        }
            + prettyText.exact.split(separator: "\n", omittingEmptySubsequences: false).dropLast()
    }

    /// Changes only white space, so that numbers keep their digits. Text with comments is left as it is.
    private var indentedJSON: String {
        var output: [UInt8] = []
        var (depth, breaks, isInString, isEscaped, needsBreak) = (0, 0, false, false, false)
        for byte in text.utf8 {
            let character = Unicode.Scalar(byte)
            if isInString {
                (isInString, isEscaped) = (isEscaped || character != "\"", !isEscaped && character == "\\")
                output.append(byte)
                continue
            }
            if character <= " " { continue }
            if character == "/" { return text }
            let (opens, closes) = (character == "{" || character == "[", character == "}" || character == "]")
            if closes { depth = max(0, depth - 1) }
            // With both, the object or array is empty.
            if needsBreak != closes, breaks < Self.lineBreaksMax {
                output.append(UInt8(ascii: "\n"))
                output += repeatElement(UInt8(ascii: " "), count: 2 * min(depth, Self.indentMax))
                breaks += 1
            }
            output.append(byte)
            if character == ":" { output.append(UInt8(ascii: " ")) }
            if opens { depth += 1 }
            (isInString, needsBreak) = (character == "\"", opens || character == ",")
        }
        return String(decoding: output, as: UTF8.self)
    }
}
