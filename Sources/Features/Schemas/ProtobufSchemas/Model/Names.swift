import Vocabulary

/// Hands out names that differ from each other and from those that were taken before.
struct UniqueNames {
    private var taken: Set<ExactText>
    private var suffix: Int = 1

    init(taken: [String] = []) { self.taken = Set(taken.map(\.exact)) }

    mutating func claim(_ name: String) -> String {
        var candidate = name
        while !taken.insert(candidate.exact).inserted {
            suffix += 1
            candidate = "\(name)_\(suffix)"
        }
        return candidate
    }
}

extension String {
    var isIdentifier: Bool { utf8.first?.isDigit == false && utf8.allSatisfy(\.isWordPart) }

    /// Without underscores, and with a capital after each.
    var camelCased: String {
        let words = split(separator: "_", omittingEmptySubsequences: false)
        return words.dropFirst().reduce(into: String(words[0])) {
            $0 += $1.prefix(1).uppercased() + $1.dropFirst()
        }
    }
}

extension Field {
    var mapEntryName: String { ("_" + name).camelCased + "Entry" }
    var jsonName: String { options.value("json_name")?.text ?? name.camelCased }
}

extension MessageType {
    /// One for each field. Fields whose JSON name is empty or shared use their declared names.
    var jsonNames: [String] {
        let wanted = fields.map(\.jsonName)
        var counts: [ExactText: Int] = [:]
        for name in wanted { counts[name, default: 0] += 1 }
        var names = UniqueNames()
        return zip(fields, wanted).map { names.claim(counts[$1] == 1 && !$1.isEmpty ? $1 : $0.name) }
    }
}

extension Members {
    /// Adds the entry type of each map among `fields` and the extensions.
    mutating func declareMapEntries(of fields: inout [Field], in scope: String) {
        var names = UniqueNames(taken: messages.map(\.name) + enums.map(\.name))
        var entries: [MessageType] = []
        func declare(_ fields: inout [Field]) {
            for index in fields.indices where !fields[index].mapFields.isEmpty {
                let field = fields[index]
                let name = names.claim(field.mapEntryName)
                var entry = MessageType(
                    name: name, fullName: "\(scope).\(name)", location: field.type.location)
                (entry.fields, entry.isImplicit, entry.isMapEntry) = (
                    field.mapFields, true, field.mapFields[0].kind.isMapKey
                )
                for part in entry.fields.indices {
                    entry.fields[part].options = field.options.filter(\.setsFeatures)
                }
                entries.append(entry)
                fields[index].type = TypeName(name, at: field.type.location)
            }
        }
        declare(&fields)
        declare(&extensions)
        messages += entries
    }
}
