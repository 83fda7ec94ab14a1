import SchemaModel
import Vocabulary

/// Confluent's compatibility rules: messages match by name and fields by number. Enum values, groups, extensions and
/// services are not compared.
struct CompatibilityCheck {
    private let readerSymbols: SymbolTable
    private let writerSymbols: SymbolTable
    private(set) var budget: WorkBudget
    private var reasons: [String] = []
    /// Imported types to compare, with the path of a field that uses them. Chains of types are too long to recurse.
    private var pending: [(reader: DeclaredMessage, writer: DeclaredMessage, path: String)] = []
    private var queued: Set<[ObjectIdentifier]> = []

    init(reader: SymbolTable, writer: SymbolTable, budget: WorkBudget) {
        (readerSymbols, writerSymbols, self.budget) = (reader, writer, budget)
    }

    mutating func run(reader: ProtoFile, writer: ProtoFile) throws(InvalidSchema) -> [String] {
        if reader.package != writer.package {
            report(
                "PACKAGE_CHANGED", "#/",
                "the reader's package is '\(reader.package)' and the writer's is '\(writer.package)'")
        }
        try compare(reader.members, writer.members, path: "#")
        while let next = pending.popLast() {
            let (reader, writer) = (next.reader, next.writer)
            let count = reasons.count
            try compare(
                reader.type, writer.type,
                path: "#/" + reader.nameInPackage.split(separator: ".").joined(separator: "/"))
            if reasons.count > count {
                report(
                    "FIELD_NAMED_TYPE_CHANGED", next.path,
                    "the reader's \(reader.nameInPackage) cannot read the writer's")
            }
        }
        return reasons
    }

    private mutating func compare(_ reader: Members, _ writer: Members, path: String) throws(InvalidSchema) {
        try spend(1 + reader.messages.count + writer.messages.count)
        // Messages that share a name match in their order.
        var indexes: [String: ArraySlice<Int>] = [:]
        for (index, message) in reader.messages.enumerated() where !message.isImplicit {
            indexes[message.name, default: []].append(index)
        }
        for message in writer.declaredMessages where !message.isMapEntry {
            let path = "\(path)/\(message.name)"
            if let index = indexes[message.name]?.popFirst() {
                try compare(reader.messages[index], message, path: path)
            } else {
                report("MESSAGE_REMOVED", path, "the reader lacks the writer's message \(message.name)")
            }
        }
    }

    private mutating func compare(_ reader: MessageType, _ writer: MessageType, path: String)
        throws(InvalidSchema)
    {
        try spend(4 * (reader.fields.count + writer.fields.count))
        var (readerFields, writerFields) = (Self.fieldsByNumber(reader), Self.fieldsByNumber(writer))
        // In an edition, a delimited field takes the place of a group.
        for field in reader.fields
        where field.kind == .group && writerFields[field.number]?.isDelimited == true {
            readerFields[field.number] = field
        }
        for field in writer.fields
        where field.kind == .group && readerFields[field.number]?.isDelimited == true {
            writerFields[field.number] = field
        }
        for (oneof, fields) in zip(reader.oneofs, reader.oneofFields) {
            checkExclusive(fields.compactMap { writerFields[$0.number] }, path: "\(path)/\(oneof.name)")
        }
        let oneofNames = Set(reader.fields.compactMap(\.oneof).map { reader.oneofs[$0].name })
        for (oneof, fields) in zip(writer.oneofs, writer.oneofFields) {
            // Deleting a whole oneof is allowed.
            guard
                oneofNames.contains(oneof.name) || fields.contains(where: { readerFields[$0.number] != nil })
            else { continue }
            for field in fields where field.kind != .group && readerFields[field.number] == nil {
                report(
                    "ONEOF_FIELD_REMOVED", "\(path)/\(oneof.name)/\(field.number)",
                    "the reader lacks the writer's oneof field \(field.name)")
            }
        }
        for number in Set(readerFields.keys).union(writerFields.keys).sorted() {
            switch (readerFields[number], writerFields[number]) {
            case (let read?, let written?):
                let oneof = read.oneof.map { "/" + reader.oneofs[$0].name } ?? ""
                compare(read, written, path: "\(path)\(oneof)/\(number)")
            case (let read?, nil) where read.isRequired:
                report(
                    "REQUIRED_FIELD_ADDED", "\(path)/\(number)",
                    "the writer lacks the reader's required field \(read.name)")
            case (nil, let written?) where written.isRequired:
                report(
                    "REQUIRED_FIELD_REMOVED", "\(path)/\(number)",
                    "the reader lacks the writer's required field \(written.name)")
            default: break
            }
        }
        try compare(reader.members, writer.members, path: path)
    }

    /// The reader has these fields of the writer in one oneof.
    private mutating func checkExclusive(_ written: [Field], path: String) {
        let independent = written.count { $0.oneof == nil }
        guard independent + Set(written.compactMap(\.oneof)).count > 1 else { return }
        report(
            independent > 1 ? "MULTIPLE_FIELDS_MOVED_TO_ONEOF" : "FIELD_MOVED_TO_EXISTING_ONEOF", path,
            "the reader's oneof has fields that the writer can set together")
    }

    private mutating func compare(_ reader: Field, _ writer: Field, path: String, isInMap: Bool = false) {
        var types: String {
            "field \(reader.name) is \(Self.describe(reader, readerSymbols)) in the reader and "
                + "\(Self.describe(writer, writerSymbols)) in the writer"
        }
        if reader.isUnresolved || writer.isUnresolved {
            // Only the names can be compared, and an unresolved one may lack its scope.
            let names = [reader, writer].map { "." + $0.type.full.drop { $0 == "." } }
            if !names[0].hasSuffix(names[1]) && !names[1].hasSuffix(names[0]) {
                report(names.contains(".") ? "FIELD_KIND_CHANGED" : "FIELD_NAMED_TYPE_CHANGED", path, types)
            }
            return
        }
        switch (readerSymbols.message(reader.type.full), writerSymbols.message(writer.type.full)) {
        case (nil, nil):
            if reader.kind.family != writer.kind.family {
                report("FIELD_SCALAR_KIND_CHANGED", path, types)
            } else if reader.kind.isPackable, let read = reader.isRequired ? .required : reader.label,
                let written = writer.isRequired ? .required : writer.label,
                read != written
            {
                report(
                    "FIELD_NUMERIC_LABEL_CHANGED", path,
                    "field \(reader.name) is \(read.rawValue) in the reader and \(written.rawValue) in the writer"
                )
            }
        case (let read?, let written?):
            if read.type.isMapEntry != written.type.isMapEntry || reader.wireKind != writer.wireKind {
                report("FIELD_KIND_CHANGED", path, types)
            } else if read.type.isMapEntry && !isInMap {
                for (read, written) in zip(read.type.fields, written.type.fields) {
                    compare(read, written, path: path, isInMap: true)
                }
            } else if read.nameInPackage != written.nameInPackage {
                report("FIELD_NAMED_TYPE_CHANGED", path, types)
            } else if read !== written, read.importName != nil || written.importName != nil,
                queued.insert([ObjectIdentifier(read), ObjectIdentifier(written)]).inserted
            {
                pending.append((read, written, path))
            }
        default: report("FIELD_KIND_CHANGED", path, types)
        }
    }

    private mutating func report(_ type: String, _ path: String, _ sentence: String) {
        if reasons.count < SchemaLimits.reasons { reasons.append("\(type) at \(path): \(sentence)") }
    }

    private mutating func spend(_ steps: Int) throws(InvalidSchema) {
        guard budget.spend(steps) else {
            throw InvalidSchema(
                "The compatibility check exceeds its limit of \(SchemaLimits.compatibilitySteps) steps.")
        }
    }

    private static func fieldsByNumber(_ message: MessageType) -> [Int: Field] {
        var fields: [Int: Field] = [:]
        for field in message.fields where field.kind != .group { fields[field.number] = field }
        return fields
    }

    private static func describe(_ field: Field, _ symbols: SymbolTable) -> String {
        if symbols.message(field.type.full)?.type.isMapEntry == true { return "a map" }
        if field.type.full.isEmpty { return field.kind.keyword }
        return (field.isDelimited ? "delimited " : "") + field.type.full.drop { $0 == "." }
    }
}
