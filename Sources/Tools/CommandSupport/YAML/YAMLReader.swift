import CYAML
package import ConfigSources

/// Reads a YAML file of one mapping, with libyaml.
package final class YAMLReader {
    private struct Event {
        let type: yaml_event_type_t
        var line: Int
        var text: String?
        var isNull: Bool = false
        /// The anchor that it defines, or that an alias names.
        var anchor: String?
    }

    private static let depthMax: Int = 32
    /// Counts an alias as what it stands for, since a few can stand for billions of values.
    private static let sizeMax: Int = 64 << 20

    private let path: String
    private let input: UnsafeMutableBufferPointer<UInt8>
    /// The parser points to itself, so it must not move.
    private let parser: UnsafeMutablePointer<yaml_parser_t> = .allocate(capacity: 1)
    private var anchors: [String: (node: YAMLNode, size: Int)] = [:]
    private var size: Int = 0

    package static func entries(in bytes: [UInt8], path: String) throws(SettingsProblem) -> [YAMLNode.Entry] {
        try YAMLReader(bytes, path: path).document()
    }

    private init(_ bytes: [UInt8], path: String) {
        (self.path, input) = (path, .allocate(capacity: bytes.count))
        _ = input.initialize(from: bytes)
        yaml_parser_initialize(parser)
        yaml_parser_set_input_string(parser, input.baseAddress, input.count)
    }

    deinit {
        yaml_parser_delete(parser)
        parser.deallocate()
        input.deallocate()
    }

    private func document() throws(SettingsProblem) -> [YAMLNode.Entry] {
        let root = try nextContent()
        guard root.type == YAML_MAPPING_START_EVENT else {
            throw problem(root.line, "expected lines of the form 'key: value', with an ordinary space")
        }
        let entries: [YAMLNode.Entry] = try entries(depth: 1)
        let end = try nextContent()
        guard end.type == YAML_STREAM_END_EVENT else {
            throw problem(end.line, "a second document starts here; put each in its own file")
        }
        return entries
    }

    private func nextContent() throws(SettingsProblem) -> Event {
        while true {
            let event = try next()
            let isFrame = [YAML_STREAM_START_EVENT, YAML_DOCUMENT_START_EVENT, YAML_DOCUMENT_END_EVENT]
                .contains(event.type)
            if !isFrame, event.text != "" { return event }
        }
    }

    private func entries(depth: Int) throws(SettingsProblem) -> [YAMLNode.Entry] {
        var (entries, merged): ([YAMLNode.Entry], [YAMLNode.Entry]) = ([], [])
        while case let key = try next(), key.type != YAML_MAPPING_END_EVENT {
            guard let name = try node(key, depth: depth).text else {
                throw problem(key.line, "a key must be plain text")
            }
            let value: YAMLNode = try node(next(), depth: depth)
            if name == "<<", case .mapping(let inherited) = value.content {
                merged += inherited
            } else {
                entries.append((name, key.line, value))
            }
        }
        let own: Set<String> = merged.isEmpty ? [] : Set(entries.map(\.key))
        return merged.filter { !own.contains($0.key) } + entries
    }

    private func node(_ event: Event, depth: Int) throws(SettingsProblem) -> YAMLNode {
        guard depth <= Self.depthMax + (event.text == nil ? 0 : 1) else {
            throw problem(event.line, "nested more than \(Self.depthMax) levels deep")
        }
        let before: Int = size
        var content: YAMLNode.Content = .scalar(event.text ?? "")
        if event.type == YAML_ALIAS_EVENT {
            guard let target = anchors[event.anchor ?? ""] else {
                throw problem(event.line, "this alias has no anchor before it")
            }
            content = target.node.content
            size += target.size
        } else if event.type == YAML_MAPPING_START_EVENT {
            content = .mapping(try entries(depth: depth + 1))
        } else if event.type == YAML_SEQUENCE_START_EVENT {
            var items: [YAMLNode] = []
            while case let item = try next(), item.type != YAML_SEQUENCE_END_EVENT {
                items.append(try node(item, depth: depth + 1))
            }
            content = .list(items)
        }
        size += 16 + (event.text?.utf8.count ?? 0)
        guard size <= Self.sizeMax else {
            throw problem(event.line, "the values exceed \(Self.sizeMax >> 20) MiB, with aliases expanded")
        }
        var node: YAMLNode = YAMLNode(content, line: event.line)
        node.isNull = event.isNull
        if event.type != YAML_ALIAS_EVENT, let anchor = event.anchor {
            anchors[anchor] = (node, size - before)
        }
        return node
    }

    private func next() throws(SettingsProblem) -> Event {
        var raw = yaml_event_t()
        guard yaml_parser_parse(parser, &raw) == 1 else { throw syntaxError }
        defer { yaml_event_delete(&raw) }
        var event = Event(type: raw.type, line: raw.start_mark.line + 1)
        let anchor: UnsafeMutablePointer<UInt8>? =
            switch raw.type {
            case YAML_ALIAS_EVENT: raw.data.alias.anchor
            case YAML_SCALAR_EVENT: raw.data.scalar.anchor
            case YAML_SEQUENCE_START_EVENT: raw.data.sequence_start.anchor
            case YAML_MAPPING_START_EVENT: raw.data.mapping_start.anchor
            default: nil
            }
        event.anchor = anchor.map { String(cString: $0) }
        guard raw.type == YAML_SCALAR_EVENT, case let scalar = raw.data.scalar else { return event }
        let text = String(
            decoding: UnsafeBufferPointer(start: scalar.value, count: scalar.length), as: UTF8.self)
        event.isNull = scalar.style == YAML_PLAIN_SCALAR_STYLE && YAMLNode.nullWords.contains(text)
        event.text = event.isNull ? "" : text
        if [YAML_LITERAL_SCALAR_STYLE, YAML_FOLDED_SCALAR_STYLE].contains(scalar.style) { event.line += 1 }
        return event
    }

    private var syntaxError: SettingsProblem {
        let state = parser.pointee
        let cause = state.problem.map { String(cString: $0) } ?? "out of memory"
        if state.error == YAML_READER_ERROR {
            return problem(
                1 + input.prefix(state.problem_offset).count { $0 == UInt8(ascii: "\n") },
                "\(cause); save the file as UTF-8")
        }
        let context =
            state.context.map { " \(String(cString: $0)) from line \(state.context_mark.line + 1)" } ?? ""
        return problem(state.problem_mark.line + 1, "invalid YAML: \(cause)\(context)")
    }

    private func problem(_ line: Int, _ message: String) -> SettingsProblem {
        SettingsProblem(place: "\(path):\(line)", message: message)
    }
}
