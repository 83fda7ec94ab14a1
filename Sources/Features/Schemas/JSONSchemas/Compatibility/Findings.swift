import SchemaModel

/// The incompatibilities of two shapes. Paths are relative, so that every use of a definition shares them.
struct Findings {
    private enum Entry {
        case change(type: String, sentence: String)
        case nested(Findings)
    }

    /// Printing and releasing recurse, so the middle of a longer path is left out.
    private static let depthMax: Int = 3 * SchemaLimits.depth

    private var entries: [(path: String, entry: Entry)] = []
    private var depth: Int = 0

    var isEmpty: Bool { entries.isEmpty }

    var reasons: [String] {
        var lines: [String] = []
        describe(under: "", to: &lines)
        return lines
    }

    /// `type` is Confluent's name for the change.
    mutating func add(_ type: String, at path: @autoclosure () -> String = "", _ sentence: String) {
        if entries.count < SchemaLimits.reasons {
            entries.append((path(), .change(type: type, sentence: sentence)))
        }
    }

    mutating func add(_ nested: Findings, at path: @autoclosure () -> String) {
        guard !nested.isEmpty, entries.count < SchemaLimits.reasons else { return }
        guard nested.depth < Self.depthMax else {
            var last = nested.entries[0]
            while case .nested(let inner) = last.entry { last = inner.entries[0] }
            let steps = [path(), "..."] + last.path.split(separator: "/").suffix(1).map(String.init)
            return entries.append((steps.filter { !$0.isEmpty }.joined(separator: "/"), last.entry))
        }
        entries.append((path(), .nested(nested)))
        depth = max(depth, nested.depth + 1)
    }

    private func describe(under prefix: String, to lines: inout [String]) {
        for (step, entry) in entries where lines.count < SchemaLimits.reasons {
            let path = prefix.isEmpty || step.isEmpty ? prefix + step : "\(prefix)/\(step)"
            switch entry {
            case .change(let type, let sentence): lines.append("\(type) at #/\(path): \(sentence)")
            case .nested(let findings): findings.describe(under: path, to: &lines)
            }
        }
    }
}
