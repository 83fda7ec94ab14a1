import ClientRuntime
import CommandSupport
import ConfigSources
import Glibc
import SystemCalls
import Vocabulary

/// The keys of a YAML file, or the properties in one of its values. It remembers which were read, to name the others.
final class FileSettings {
    private struct Item {
        let key: String
        let value: String?
        let place: String
        var valueLine: Int = 1
        var isUsed: Bool = false
    }

    private let path: String
    private var items: [Item]
    private var blocks: [FileSettings] = []
    /// Supplies the keys that are not set here.
    private var defaults: FileSettings?

    private init(path: String, items: [Item]) { (self.path, self.items) = (path, items) }

    /// Without a path, it has no keys.
    convenience init(yaml path: String?) throws {
        let name: String = path ?? ""
        let entries: [YAMLNode.Entry] =
            try path.map { path in
                guard let bytes = readBytes(path, bytesMax: 1 << 20) else {
                    throw SettingsProblem(place: path, message: "cannot read the file: \(describe(errno))")
                }
                return try YAMLReader.entries(in: bytes, path: path)
            } ?? []
        self.init(
            path: name,
            items: entries.map {
                Item(key: $0.key, value: $0.value.text, place: "\(name):\($0.line)", valueLine: $0.value.line)
            })
    }

    var keys: [String] { items.map(\.key) }

    /// Leaves out the values, which may be secrets, and a key without one, which may be a stray line of a secret.
    var unused: [String] {
        items.filter { !$0.isUsed }.map {
            "\($0.place): \($0.value == "" ? "this line" : $0.key) has no effect"
        } + blocks.flatMap(\.unused)
    }

    func problem(_ key: String, _ message: String) -> SettingsProblem {
        SettingsProblem(place: place(of: key), message: "\(key) \(message)")
    }

    func place(of key: String) -> String {
        items.last { $0.key == key }?.place ?? defaults?.place(of: key) ?? path
    }

    /// The last of repeated keys counts, as in OMB.
    func text(_ key: String) throws -> String? {
        guard let index = items.lastIndex(where: { $0.key == key }) else { return try defaults?.text(key) }
        items[index].isUsed = true
        guard let value = items[index].value else {
            throw problem(key, "must be a single value, not a list or a mapping")
        }
        return value.isEmpty ? nil : value
    }

    func integer(_ key: String, in range: ClosedRange<Int> = 0...Int(Int32.max)) throws -> Int? {
        try parse(key, "a whole number from \(range.lowerBound) to \(range.upperBound)") { text in
            Int(text.filter { $0 != "_" }).flatMap { range.contains($0) ? $0 : nil }
        }
    }

    func number(_ key: String, upTo limit: Int) throws -> Double? {
        try parse(key, "a number from 0 to \(limit)") {
            Double($0).flatMap { (0...Double(limit)).contains($0) ? $0 : nil }
        }
    }

    func boolean(_ key: String) throws -> Bool? {
        try parse(key, "true or false") {
            ["true": true, "yes": true, "on": true, "false": false, "no": false, "off": false][
                $0.lowercased()]
        }
    }

    /// - Returns: the name as `names` spells it.
    func choice(_ key: String, _ names: [String]) throws -> String? {
        try parse(key, "one of \(names.joined(separator: ", "))") { text in
            names.first { $0.lowercased() == text.lowercased() }
        }
    }

    func missing<Value>(_ key: String) throws -> Value {
        throw problem(key, "is missing; add a value for it")
    }

    /// A block of Java properties.
    func properties(_ key: String, defaults: FileSettings? = nil) throws -> FileSettings {
        let item = items.last { $0.key == key }
        if let item, item.value == nil {
            throw problem(key, "must be '|' followed by indented name=value lines")
        }
        // Padded, so that the parser counts the file's lines.
        let padded = String(repeating: "\n", count: (item?.valueLine ?? 1) - 1) + (try text(key) ?? "")
        let parsed = Properties(parsing: padded, source: path, isKnown: { _ in false })
        if let problem = parsed.problems.first { throw problem }
        for warning in parsed.warnings { complain("warning: \(warning)") }
        let block = FileSettings(
            path: path, items: parsed.properties.map { Item(key: $0.name, value: $0.value, place: $0.place) })
        block.defaults = defaults
        blocks.append(block)
        return block
    }

    private func parse<Value>(_ key: String, _ expected: String, _ convert: (String) -> Value?) throws
        -> Value?
    {
        guard let text = try text(key) else { return nil }
        guard let value = convert(text.trimmed) else {
            throw problem(key, "must be \(expected), not '\(text.prefix(40))'")
        }
        return value
    }
}
