import JSONValues
import SchemaModel
import Vocabulary

/// Builds a `TypeGraph` from schema texts. The depth limit of the JSON parser bounds the recursion.
struct SchemaParser {
    private static let typeAttributes: Set<ExactText> = [
        "type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size",
    ]
    private static let enumAttributes: Set<ExactText> = typeAttributes.union(["default"])
    private static let fieldAttributes: Set<ExactText> = [
        "type", "name", "doc", "aliases", "default", "order",
    ]

    private var types: [AvroType] = []
    /// Named types by full name, and primitives without properties.
    private var indexes: [ExactText: Int] = [:]
    /// Placeholders for names that were used before their definition.
    private var undefined: Set<Int> = []
    private var path: SchemaPath = .root
    /// Where each named type is defined, or else first used.
    private var paths: [Int: SchemaPath] = [:]
    private var redefinitions: [(original: Int, copy: AvroType, path: SchemaPath)] = []
    private var checksNames: Bool = false
    /// In bytes. Many short names can inherit one long namespace.
    private var nameBudget: WorkBudget = WorkBudget(steps: 2 * SchemaLimits.resolvedBytes)

    /// Imports are stored schemas, so their names and defaults are not checked.
    static func parse(_ text: String, imports: [SchemaImport], isNew: Bool) throws(InvalidSchema) -> TypeGraph
    {
        var parser = SchemaParser()
        var importedRoots: [Int] = []
        for imported in imports {
            do {
                importedRoots.append(try parser.document(imported.text))
            } catch {
                throw InvalidSchema("In reference \(quoted(imported.name)): \(error.reason)")
            }
        }
        let importedCount = parser.types.count
        parser.checksNames = isNew
        let root = try parser.document(text)
        let graph = TypeGraph(types: parser.types, root: root, importedRoots: importedRoots)
        for (original, copy, path) in parser.redefinitions where !graph.areEquivalent(graph[original], copy) {
            throw path.locate("Type \(quoted(copy.name.full)) has two different definitions.")
        }
        if isNew {
            try DefaultsCheck.run(on: importedCount..<graph.types.count, in: graph, paths: parser.paths)
        }
        return graph
    }

    private mutating func document(_ text: String) throws(InvalidSchema) -> Int {
        let root = try type(JSON(schemaText: text), in: "")
        if let index = undefined.min() {
            throw paths[index, default: .root].locate(
                "Unknown type \(quoted(types[index].name.full)). Define it or add a reference.")
        }
        return root
    }

    private mutating func type(_ json: JSON, at step: String, in namespace: String) throws(InvalidSchema)
        -> Int
    {
        let outer = path
        path = .inside(outer, step)
        defer { path = outer }
        return try type(json, in: namespace)
    }

    private mutating func type(_ json: JSON, in namespace: String) throws(InvalidSchema) -> Int {
        if let name = json.string { return try reference(to: name, in: namespace) }
        if let branches = json.array { return try union(of: branches, in: namespace) }
        guard let keyword = json["type"]?.string else {
            throw path.locate("A type must be a name, an array, or an object with a string in 'type'.")
        }
        guard let kind = keyword == "error" ? .record : TypeKind(rawValue: keyword), kind != .union else {
            return try reference(to: keyword, in: namespace)
        }
        if kind.isNamed { return try define(kind, json, in: namespace) }

        var result = AvroType(kind)
        result.properties = properties(of: json, except: Self.typeAttributes)
        result.logicalType = LogicalType(json, on: result)
        if kind == .array || kind == .map {
            let key = kind == .array ? "items" : "values"
            guard let element = json[key] else { throw path.locate("Every \(keyword) needs '\(key)'.") }
            result.children = [try type(element, at: key, in: namespace)]
        }
        return add(result)
    }

    private mutating func reference(to text: String, in namespace: String) throws(InvalidSchema) -> Int {
        if let kind = primitive(named: text) {
            let index = indexes[text] ?? add(AvroType(kind))
            indexes[text] = index
            return index
        }
        let name = try qualify(text, in: namespace)
        // As in Java, a simple name can also refer to a type in the null namespace.
        return indexes[name.full] ?? indexes[text] ?? addPlaceholder(name)
    }

    private mutating func union(of branches: [JSON], in namespace: String) throws(InvalidSchema) -> Int {
        var result = AvroType(.union)
        var names: Set<ExactText> = []
        for branch in branches {
            guard branch.array == nil else { throw path.locate("A union cannot directly contain a union.") }
            let index = try type(branch, at: "\(result.children.count)", in: namespace)
            guard names.insert(types[index].name.full.exact).inserted else {
                throw path.locate("A union contains \(quoted(types[index].name.full)) twice.")
            }
            result.children.append(index)
        }
        return add(result)
    }

    private mutating func define(_ kind: TypeKind, _ json: JSON, in namespace: String) throws(InvalidSchema)
        -> Int
    {
        guard let text = json["name"]?.string else {
            throw path.locate("Every \(kind.rawValue) needs a 'name'.")
        }
        let name = try qualify(text, in: json["namespace"]?.string ?? namespace)
        let index = indexes[name.full] ?? addPlaceholder(name)
        let isFirst = undefined.remove(index) != nil
        // The stored text repeats the inner types of imports, whose names were accepted earlier.
        let checkedNames = checksNames
        checksNames = checksNames && isFirst
        defer { checksNames = checkedNames }
        try check(name)

        var result = AvroType(kind, name: name)
        result.doc = json["doc"]?.string
        result.properties = properties(
            of: json, except: kind == .enum ? Self.enumAttributes : Self.typeAttributes)
        var seen: Set<ExactText> = []
        for text in try strings("aliases", of: json) ?? [] {
            let alias = try qualify(text, in: name.namespace)
            try check(alias)
            if seen.insert(alias.full.exact).inserted { result.aliases.append(alias) }
        }
        switch kind {
        case .record: try addFields(of: json, to: &result)
        case .enum: try addSymbols(of: json, to: &result)
        default:
            guard case .int(let size) = json["size"], size >= 0, size <= Int32.max else {
                throw path.locate("The \(result.summary) needs a 'size' from 0 to \(Int32.max).")
            }
            result.fixedSize = Int(size)
            result.logicalType = LogicalType(json, on: result)
        }
        if isFirst {
            (types[index], paths[index]) = (result, path)
        } else {
            redefinitions.append((index, result, path))
        }
        return index
    }

    private mutating func addFields(of json: JSON, to record: inout AvroType) throws(InvalidSchema) {
        guard let fields = json["fields"]?.array else {
            throw path.locate("The \(record.summary) needs an array of 'fields'.")
        }
        record.isError = json["type"]?.string == "error"
        let outer = path
        defer { path = outer }
        for item in fields {
            path = .inside(outer, "fields/\(record.fields.count)")
            guard let name = item["name"]?.string, let declared = item["type"] else {
                throw path.locate("Every field of \(record.summary) needs a 'name' and a 'type'.")
            }
            try addPosition(of: name, to: &record)
            var index = try type(declared, at: "type", in: record.name.namespace)
            if LogicalType.mentionsDecimal(item) { index = markingMisplacedDecimal(index) }
            record.fields.append(try field(name, item, type: index))
        }
    }

    /// For the type of a field that has the annotation which belongs on the type.
    private mutating func markingMisplacedDecimal(_ index: Int) -> Int {
        var type: AvroType = types[index]
        switch type.kind {
        case .union: type.children = type.children.map { markingMisplacedDecimal($0) }
        case .bytes, .fixed: type.logicalType = type.logicalType ?? .invalidDecimal
        default: return index
        }
        // All uses of plain bytes share one type.
        if type.kind == .bytes { return add(type) }
        types[index] = type
        return index
    }

    private func field(_ name: String, _ json: JSON, type: Int) throws(InvalidSchema) -> AvroField {
        var field = AvroField(
            name: name, jsonKey: Array("\(JSON.string(name)):".utf8), type: type, doc: json["doc"]?.string,
            defaultValue: json["default"])
        if types[type].kind == .float || types[type].kind == .double, let text = field.defaultValue?.string,
            let number = Double(text)
        {
            field.defaultValue = .number(number)
        }
        if let declared = json["order"] {
            guard let order = AvroField.Order(rawValue: declared.string?.lowercased() ?? "") else {
                throw path.locate(
                    "The order of field \(quoted(name)) must be ascending, descending or ignore.")
            }
            field.order = order
        }
        var seen: Set<ExactText> = []
        field.aliases = try strings("aliases", of: json)?.filter { seen.insert($0.exact).inserted } ?? []
        field.properties = properties(of: json, except: Self.fieldAttributes)
        return field
    }

    private func addSymbols(of json: JSON, to type: inout AvroType) throws(InvalidSchema) {
        guard let symbols = try strings("symbols", of: json) else {
            throw path.locate("The \(type.summary) needs an array of 'symbols'.")
        }
        for symbol in symbols { try addPosition(of: symbol, to: &type) }
        type.symbols = symbols
        type.defaultSymbol = json["default"]?.string
        if let symbol = type.defaultSymbol, type.positions[symbol] == nil {
            throw path.locate("The default of \(type.summary) is not one of its symbols.")
        }
    }

    private func addPosition(of name: String, to type: inout AvroType) throws(InvalidSchema) {
        try check(identifier: name)
        guard type.positions.updateValue(type.positions.count, forKey: name.exact) == nil else {
            throw path.locate("The \(type.summary) contains \(quoted(name)) twice.")
        }
    }

    private mutating func add(_ type: AvroType) -> Int {
        types.append(type)
        return types.count - 1
    }

    private mutating func addPlaceholder(_ name: TypeName) -> Int {
        let index = add(AvroType(.record, name: name))
        indexes[name.full] = index
        undefined.insert(index)
        paths[index] = path
        return index
    }

    private mutating func qualify(_ text: String, in namespace: String) throws(InvalidSchema) -> TypeName {
        guard nameBudget.spend(text.utf8.count + namespace.utf8.count) else {
            throw path.locate("The full names are too long in total. Use shorter namespaces.")
        }
        let name = TypeName(text, in: namespace)
        guard primitive(named: name.full) == nil else {
            throw path.locate("The name \(quoted(name.full)) is reserved for a primitive type.")
        }
        return name
    }

    private func primitive(named name: String) -> TypeKind? {
        TypeKind.primitives.first { $0.rawValue.exact == name.exact }
    }

    private func check(_ name: TypeName) throws(InvalidSchema) {
        try check(identifier: name.full, allowsDots: true)
    }

    private func check(identifier: String, allowsDots: Bool = false) throws(InvalidSchema) {
        guard checksNames else { return }
        var isAtStart = true
        let isValid = identifier.utf8.allSatisfy { byte in
            defer { isAtStart = byte == UInt8(ascii: ".") }
            switch Unicode.Scalar(byte) {
            case "a"..."z", "A"..."Z", "_": return true
            case "0"..."9": return !isAtStart
            case ".": return allowsDots && !isAtStart
            default: return false
            }
        }
        guard isValid, !isAtStart else {
            throw path.locate(
                "Invalid name \(quoted(identifier)). Names must match [A-Za-z_][A-Za-z0-9_]*.")
        }
    }

    private func strings(_ key: String, of json: JSON) throws(InvalidSchema) -> [String]? {
        guard let value = json[key] else { return nil }
        let strings = value.items.compactMap(\.string)
        guard strings.count == value.array?.count else {
            throw path.locate("'\(key)' must be an array of strings.")
        }
        return strings
    }

    private func properties(of json: JSON, except attributes: Set<ExactText>) -> [(String, JSON)] {
        json.members.filter { !attributes.contains($0.0.exact) }
    }
}
