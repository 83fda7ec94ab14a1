/// Encodes the options that clients read from a descriptor: the standard ones, features and Confluent's metadata.
/// Like Confluent, it leaves out what does not fit their declarations.
final class OptionEncoder {
    private let symbols: SymbolTable
    private let hasFeatures: Bool
    private var fieldsByType: [String: [String: Field]] = [:]

    init(files: [FileSymbols], hasFeatures: Bool) {
        (symbols, self.hasFeatures) = (SymbolTable([DescriptorFile.symbols] + files), hasFeatures)
    }

    func encode(_ options: [Option], of owner: String) -> [UInt8] {
        let entries: [Option.Entry] = options.compactMap { option in
            let name = String(option.path[0].name.drop { $0 == "." })
            if option.path[0].isExtension {
                return name.hasPrefix("confluent.") ? ("[\(name)]", option.nestedValue) : nil
            }
            return name == "uninterpreted_option" || (option.setsFeatures && !hasFeatures)
                ? nil : (name, option.nestedValue)
        }
        return entries.isEmpty ? [] : encode(entries, as: ".google.protobuf.\(owner)Options")
    }

    private func encode(_ entries: [Option.Entry], as type: String) -> [UInt8] {
        let fields =
            fieldsByType[type]
            ?? Dictionary(symbols.fields(of: type).map { ($0.key, $0.field) }) { first, _ in first }
        fieldsByType[type] = fields
        var output: [UInt8] = []
        for (key, value) in entries {
            guard let field = fields[key], field.hasValidNumber else { continue }
            for item in value.items {
                if field.kind == .message, let entries = item.entries {
                    output.append(field.number, bytes: encode(entries, as: field.type.full))
                } else if field.kind == .string, let text = item.text {
                    output.append(field.number, text: text)
                } else if field.kind.family == .int64,
                    let number = item.text.flatMap({ number($0, of: field) })
                {
                    output.append(field.number, integer: number)
                }
            }
        }
        return output
    }

    private func number(_ word: String, of field: Field) -> Int? {
        switch field.kind {
        case .bool: Bool(word).map { $0 ? 1 : 0 }
        case .enum: symbols.enumeration(field.type.full)?.values.first { $0.name == word }?.number
        default: Literals.integer(word).map { Int(truncatingIfNeeded: $0) }
        }
    }
}
