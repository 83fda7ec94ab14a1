import ArgumentParser
import ClientRuntime
import CommandSupport

extension RecordFormat: ExpressibleByArgument {
    static let valueOnly = RecordFormat(pieces: [.value, .text([10])])

    /// Only `valueOnly` is a default; a reflected value is nothing to show in a help text.
    package var defaultValueDescription: String { "value" }

    private init(pieces: [Piece]) { self.init(form: .pieces(pieces)) }

    package init?(argument: String) {
        switch argument {
        case "value": self = .valueOnly
        case "key-value": self.init(pieces: [.key, .text([9]), .value, .text([10])])
        case "json": self.init(form: .json)
        default:
            guard argument.contains("%"), let pieces = Self.parse(argument) else { return nil }
            self.init(pieces: pieces)
        }
    }

    private static let letters: [Character: Piece] = [
        "t": .topic, "p": .partition, "o": .offset, "k": .key, "v": .value, "s": .value, "T": .timestamp,
        "h": .headers, "K": .keySize, "V": .valueSize, "S": .valueSize, "%": .text([37]),
    ]
    private static let escapes: [Character: UInt8] = ["n": 10, "t": 9, "r": 13, "0": 0, "\\": 92]

    private static func parse(_ template: String) -> [Piece]? {
        var pieces: [Piece] = []
        var text: [UInt8] = []
        var rest = template[...]
        while let character = rest.popFirst() {
            switch character {
            case "%":
                guard let letter = rest.popFirst(), let piece = letters[letter] else { return nil }
                if !text.isEmpty { pieces.append(.text(text)) }
                text = []
                pieces.append(piece)
            case "\\":
                guard let letter = rest.popFirst() else { return nil }
                if let byte = escapes[letter] { text.append(byte) } else { text += Array("\\\(letter)".utf8) }
            default: text += Array(String(character).utf8)
            }
        }
        if !text.isEmpty { pieces.append(.text(text)) }
        return pieces
    }
}
