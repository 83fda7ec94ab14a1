import Vocabulary

/// Gives equivalent options one spelling: full names, sorted keys, decimal numbers and one value per message.
final class OptionNormalizer {
    private let symbols: SymbolTable
    private var fieldsByType: [String: [String: Field]] = [:]
    private let mergesFeatures: Bool

    init(symbols: SymbolTable, mergesFeatures: Bool) {
        (self.symbols, self.mergesFeatures) = (symbols, mergesFeatures)
    }

    func normalize(_ options: [Option], scope: String) -> [Option] {
        guard !options.isEmpty else { return [] }
        var result: [Option] = []
        var declared: [Option.Entry] = []
        if mergesFeatures && options.contains(where: \.setsFeatures) {
            let field = Field("features", number: 0, type: TypeName(".google.protobuf.FeatureSet"))
            result = merge(options.filter(\.setsFeatures).map(\.nestedValue), of: field, scope: scope).map {
                Option(path: [.init(name: field.name)], value: $0)
            }
        }
        for option in options where !(mergesFeatures && option.setsFeatures) {
            guard option.path[0].isExtension,
                let name = symbols.findExtension(option.path[0].name, from: scope)
            else {
                result.append(
                    Option(path: option.path, value: normalize(option.value, of: nil, scope: scope)))
                continue
            }
            declared.append((name, option.nestedValue))
        }
        for (name, values) in grouped(declared) {
            let path = [Option.NamePart(name: String(name.dropFirst()), isExtension: true)]
            result += merge(values, of: symbols.extensionField(name), scope: scope).map {
                Option(path: path, value: $0)
            }
        }
        return grouped(result.map { ($0.path[0].name, $0) }).sorted { $0.key < $1.key }.flatMap(\.values)
    }

    /// The values that remain after assigning each of these to the field.
    private func merge(_ values: [Option.Value], of field: Field?, scope: String) -> [Option.Value] {
        var values = values.flatMap(\.items)
        if let field, field.label != .repeated, let last = values.last {
            values = [last.entries == nil ? last : .message(values.flatMap { $0.entries ?? [] })]
        }
        values = values.map { normalize($0, of: field, scope: scope) }
        guard let field, symbols.message(field.type.full)?.type.isMapEntry == true else { return values }
        // protoc encodes the entries of a map in any order.
        return grouped(values.map { (Self.mapKey(of: $0), $0) }).sorted { $0.key < $1.key }.compactMap(
            \.values.last)
    }

    /// A string's bytes become Latin-1 characters, so that they compare exactly.
    private static func mapKey(of entry: Option.Value) -> String {
        switch entry.entries?.first(where: { $0.key == "key" })?.value {
        case .string(let bytes): String(String.UnicodeScalarView(bytes.map { Unicode.Scalar($0) }))
        case .word(let word): word
        default: ""
        }
    }

    private func normalize(_ value: Option.Value, of field: Field?, scope: String) -> Option.Value {
        if case .word(let word) = value { return .word(Self.decimal(word)) }
        if case .list(let items) = value { return .list(merge(items, of: nil, scope: scope)) }
        guard var entries = value.entries else { return value }
        for (index, entry) in entries.enumerated() where entry.key.hasPrefix("[") {
            if let name = symbols.findExtension(String(entry.key.dropFirst().dropLast()), from: scope) {
                entries[index].key = "[\(name.dropFirst())]"
            }
        }
        let fields = fields(of: field?.type.full ?? "")
        return .message(
            grouped(entries).sorted { $0.key < $1.key }.compactMap { key, values in
                let merged = merge(values, of: fields[key], scope: scope)
                return merged.isEmpty ? nil : (key, merged.count == 1 ? merged[0] : .list(merged))
            })
    }

    private func fields(of type: String) -> [String: Field] {
        if let known = fieldsByType[type] { return known }
        var fields: [String: Field] = [:]
        for (key, field) in symbols.fields(of: type) { fields[key] = field }
        fieldsByType[type] = fields
        return fields
    }

    /// Confluent also rounds to three decimal places. That would change the value, so this does not.
    private static func decimal(_ word: String) -> String {
        let sign = word.hasPrefix("-") ? "-" : ""
        let digits = word.dropFirst(sign.count).lowercased()
        guard let first = digits.first, first.isNumber || first == "." else { return word }
        let integer =
            digits.hasPrefix("0x")
            ? UInt64(digits.dropFirst(2), radix: 16) : UInt64(digits, radix: first == "0" ? 8 : 10)
        if let integer { return sign + String(integer) }
        guard let number = Double(digits), number.isFinite else { return word }
        return sign + (Int(exactly: number).map { String($0) } ?? number.description)
    }
}
