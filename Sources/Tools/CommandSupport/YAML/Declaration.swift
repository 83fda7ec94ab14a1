package import ArgumentParser
import Vocabulary

/// One entry of an application's file. Its keys are the options of the command that does the same by hand.
package struct Declaration {
    private let path: String
    private let line: Int
    private let entries: [YAMLNode.Entry]

    /// - Parameter keys: those that it may have. Nil for any.
    package init(_ node: YAMLNode, in path: String, keys: [String]?) throws {
        (self.path, line) = (path, node.line)
        guard case .mapping(let entries) = node.text == "" ? .mapping([]) : node.content else {
            throw Failure.failed(
                "\(path):\(line): expected 'key: value'"
                    + (keys.map { ", with \($0.joined(separator: ", "))" } ?? ""))
        }
        self.entries = entries
        var seen: Set<ExactText> = []
        for (key, line, _) in entries {
            guard seen.insert(key.exact).inserted else {
                throw Failure.failed("\(path):\(line): '\(key)' is given twice")
            }
            guard let keys, !keys.contains(key) else { continue }
            let hint: String = key == "password" ? "passwords stay out of the file; " : ""
            throw Failure.failed(
                "\(path):\(line): unknown key '\(key)'; \(hint)the keys here are \(keys.joined(separator: ", "))"
            )
        }
    }

    package var place: String { "\(path):\(line)" }

    /// Prints the error.
    package func problem(_ message: String) -> any Error { Failure.failed("\(place): \(message)") }

    package func items(_ key: String, keys: [String]) throws -> [Declaration] {
        guard let node = self[key], node.text != "" else { return [] }
        guard case .list(let items) = node.content else {
            throw Failure.failed("\(path):\(node.line): \(key) must be a list, whose entries begin with '- '")
        }
        return try items.map { try Declaration($0, in: path, keys: keys) }
    }

    package func text(_ key: String) throws -> String? {
        guard let node = self[key] else { return nil }
        guard let text = node.text, !text.isEmpty else {
            throw Failure.failed("\(path):\(node.line): \(key) needs one value")
        }
        return text
    }

    package func required(_ key: String) throws -> String {
        guard let text = try text(key) else { throw problem("this entry needs the key \(key)") }
        return text
    }

    /// One value or a list of them.
    package func texts(_ key: String) throws -> [String] {
        guard let node = self[key] else { return [] }
        guard case .list(let items) = node.content else { return [try required(key)] }
        // An empty list of hosts would mean all hosts.
        guard !items.isEmpty, items.allSatisfy({ $0.text?.isEmpty == false }) else {
            throw Failure.failed("\(path):\(node.line): \(key) needs a value, or a list of values")
        }
        return items.compactMap(\.text)
    }

    package func flag(_ key: String) throws -> Bool? {
        try text(key).map { text in
            guard let value = Bool(text.lowercased()) else { throw problem("\(key) must be true or false") }
            return value
        }
    }

    /// A relative one starts at the file's directory.
    package func path(_ key: String) throws -> String? {
        try text(key).map { name in
            guard !name.hasPrefix("/") else { return name }
            return (path.lastIndex(of: "/").map { String(path[...$0]) } ?? "./") + name
        }
    }

    /// The mapping `config`, with durations and sizes as numbers.
    package func configs() throws -> [ConfigPair] {
        guard let node = self["config"] else { return [] }
        let configs: Declaration = try Declaration(node, in: path, keys: nil)
        return try configs.entries.map { name, line, node in
            if node.isNull {
                throw Failure.failed(
                    "\(path):\(line): \(name) needs a value; 'needletail config unset' removes one")
            }
            let value: String = try node.text ?? configs.texts(name).joined(separator: ",")
            guard !name.contains("="), let pair = ConfigPair(argument: "\(name)=\(value.trimmed)") else {
                throw problem("write a config as 'name: value'")
            }
            return pair
        }
    }

    /// Lets the command check the values.
    /// - Parameter last: further arguments.
    package func parse<Command: ParsableArguments>(
        as _: Command.Type, options: [String], flags: [String] = [], last: [String] = []
    ) throws -> Command {
        let arguments: [String] =
            try options.flatMap { key in try texts(key).map { "--\(key)=\($0)" } }
            + flags.filter { try flag($0) == true }.map { "--\($0)" }
        do { return try Command.parse(arguments + last) } catch {
            throw problem(String(Command.message(for: error).lines.first ?? ""))
        }
    }

    private subscript(key: String) -> YAMLNode? { entries.first { $0.key == key }?.value }
}
