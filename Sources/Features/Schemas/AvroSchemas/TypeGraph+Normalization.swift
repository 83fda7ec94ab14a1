import Glibc
import JSONValues
import Vocabulary

extension TypeGraph {
    /// Confluent's normal form: aliases, properties and object keys are sorted, and numeric defaults have one
    /// spelling.
    ///
    /// Confluent also drops a default that does not match a union's first branch, and moves a type from the
    /// null namespace into the enclosing one. Both change the schema's meaning, so they are not done here.
    var normalized: TypeGraph {
        TypeGraph(types: types.map(normalize), root: root, importedRoots: importedRoots)
    }

    /// Whether two definitions have the same normal form, apart from docs and aliases.
    func areEquivalent(_ first: AvroType, _ second: AvroType) -> Bool {
        let (a, b) = (normalize(first.withoutAliases), normalize(second.withoutAliases))
        return a.kind == b.kind && a.fixedSize == b.fixedSize && a.positions == b.positions
            && a.defaultSymbol?.exact == b.defaultSymbol?.exact
            && JSON.object(a.properties) == .object(b.properties)
            && a.children.elementsEqual(b.children, by: areSameType)
            && a.fields.elementsEqual(b.fields, by: areSameField)
    }

    private func areSameType(_ a: Int, _ b: Int) -> Bool {
        a == b || !self[a].kind.isNamed && areEquivalent(self[a], self[b])
    }

    private func areSameField(_ a: AvroField, _ b: AvroField) -> Bool {
        a.order == b.order && a.defaultValue == b.defaultValue
            && JSON.object(a.properties) == .object(b.properties) && areSameType(a.type, b.type)
    }

    private func normalize(_ original: AvroType) -> AvroType {
        var type = original
        type.isError = false
        if type.doc == "" { type.doc = nil }
        type.aliases.sort { $0.full.exact < $1.full.exact }
        let (sorted, leading) = (normalize(.object(type.properties), as: nil).members, type.logicalTypeKeys)
        type.properties = sorted.filter { leading.contains($0.0) } + sorted.filter { !leading.contains($0.0) }
        type.fields = type.fields.map { original in
            var field = original
            field.aliases.sort { $0.exact < $1.exact }
            field.defaultValue = original.defaultValue.map { normalize($0, as: original.type) }
            field.properties = normalize(.object(field.properties), as: nil).members
            return field
        }
        return type
    }

    private func normalize(_ value: JSON, as type: Int?) -> JSON {
        let (kind, child) = (type.map { self[$0].kind }, type.flatMap { self[$0].children.first })
        switch (kind, value) {
        case (.union, _): return normalize(value, as: child)
        case (.double, .int), (.double, .bigInteger): return .of(value.number)
        case (.float, _):
            guard let number = value.number, Float(number).isFinite else { return value }
            return .float(Float(number))
        case (_, .array(let items)):
            return .array(items.map { normalize($0, as: kind == .array ? child : nil) })
        case (_, .object(let members)):
            return .object(
                members.sorted { $0.0.exact < $1.0.exact }.map { name, member in
                    guard let type, kind == .record, let position = self[type].positions[name] else {
                        return (name, normalize(member, as: kind == .map ? child : nil))
                    }
                    return (name, normalize(member, as: self[type].fields[position].type))
                })
        default: return value
        }
    }
}

extension AvroType {
    fileprivate var withoutAliases: AvroType {
        var type = self
        type.aliases = []
        for index in fields.indices { type.fields[index].aliases = [] }
        return type
    }

    /// The properties of a valid logical type, which precede the others in the normal form.
    fileprivate var logicalTypeKeys: [String] {
        let json = JSON.object(properties)
        let isValid: Bool
        switch json["logicalType"]?.string ?? "" {
        case "date", "time-millis": isValid = kind == .int
        case "time-micros", "timestamp-millis", "timestamp-micros", "timestamp-nanos",
            "local-timestamp-millis",
            "local-timestamp-micros", "local-timestamp-nanos":
            isValid = kind == .long
        case "uuid": isValid = kind == .string || fixedSize == 16
        case "duration": isValid = fixedSize == 12
        case "big-decimal": isValid = kind == .bytes
        case "decimal":
            let digits = kind == .bytes ? Int64(Int32.max) : Int64(log10(2.0) * Double(8 * fixedSize - 1))
            guard case .int(let precision) = json["precision"],
                case .int(let scale) = json["scale"] ?? .int(0),
                precision > 0, precision <= digits, scale >= 0, scale <= precision
            else { return [] }
            return ["logicalType", "precision"] + (scale == 0 ? [] : ["scale"])
        default: isValid = false
        }
        return isValid ? ["logicalType"] : []
    }
}
