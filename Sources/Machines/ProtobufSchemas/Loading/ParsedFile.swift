import CProtobuf
import SchemaModel

/// A file whose names are not yet resolved.
struct ParsedFile {
    /// About 350,000 tokens, which an ordinary file of the largest size stays below.
    private static let workMax: Int = 3_200_000

    let file: ProtoFile
    let descriptor: RawMessage
    /// Whether the text has an option of confluent/meta.proto.
    let usesMeta: Bool

    init(text: String, isNew: Bool) throws(InvalidSchema) {
        let bytes = Array(text.utf8)
        // Stored text can have more tokens than the text that it was printed from.
        let work = Self.workMax * (isNew ? 1 : 8)
        let output = RawMessage(try nt_proto_parse(bytes, bytes.count, SchemaLimits.depth, work).take()[...])
        descriptor = output.message(1)
        let source = SourceTokens(
            lines: output[2]?.bytes ?? [], info: descriptor.message(Tag.File.sourceInfo))
        let reader = DescriptorReader(descriptor, source: source)
        file = try reader.read()
        usesMeta = reader.usesMeta
    }

    init(wellKnown name: String) throws(InvalidSchema) {
        descriptor = RawMessage(try nt_proto_well_known_file(name).take()[...])
        file = try DescriptorReader(descriptor).read()
        usesMeta = false
    }

    /// The declarations with the full type names from the linker's output.
    func resolved(by linked: RawMessage) -> ProtoFile {
        var file = file
        Self.resolve(&file.members, linked, Tag.File.members)
        for (service, raw) in linked.messages(Tag.File.services).enumerated() {
            for (method, raw) in raw.messages(Tag.Service.methods).enumerated() {
                file.services[service].methods[method].input.full = raw.text(Tag.Method.input)
                file.services[service].methods[method].output.full = raw.text(Tag.Method.output)
            }
        }
        return file
    }

    private static func resolve(_ members: inout Members, _ linked: RawMessage, _ tags: Tag.Members) {
        resolve(&members.extensions, linked.all(tags.extensions))
        // Linking reorders messages.
        var indexes: [String: Int] = [:]
        for (index, message) in members.messages.enumerated() { indexes[message.name] = index }
        for raw in linked.messages(tags.messages) {
            guard let index = indexes[raw.text(Tag.name)] else { continue }
            members.messages[index].isMapEntry =
                raw.message(Tag.Message.options).integer(Tag.Options.mapEntry) != 0
            resolve(&members.messages[index].fields, raw.all(Tag.Message.fields))
            resolve(&members.messages[index].members, raw, Tag.Message.members)
        }
    }

    private static func resolve(_ fields: inout [Field], _ linked: [RawMessage.Entry]) {
        for (index, entry) in linked.enumerated() {
            let raw = RawMessage(entry.bytes)
            if raw.integer(Tag.Field.kind) == FieldKind.enum.rawValue { fields[index].kind = .enum }
            fields[index].type.full = raw.text(Tag.Field.typeName)
            fields[index].extendee.full = raw.text(Tag.Field.extendee)
        }
    }
}

/// The tokens of a text, and where the elements of its descriptor start among them.
struct SourceTokens {
    private let tokens: [String]
    private var starts: [[Int]: Int] = [:]

    init(lines: ArraySlice<UInt8>, info: RawMessage) {
        tokens = lines.split(separator: UInt8(ascii: "\n")).map { String(decoding: $0, as: UTF8.self) }
        for location in info.messages(Tag.SourceInfo.locations) {
            starts[location.integers(Tag.SourceInfo.path)] = location.integers(Tag.SourceInfo.span).first
        }
    }

    func start(of path: [Int]) -> Int? { starts[path] }
    func token(before path: [Int]) -> String? { starts[path].flatMap { tokens[..<$0].last } }
    func secondToken(of path: [Int]) -> String? { starts[path].flatMap { tokens[($0 + 1)...].first } }
    func parser(at path: [Int]) -> OptionParser? { starts[path].map { OptionParser(tokens[$0...]) } }
}
