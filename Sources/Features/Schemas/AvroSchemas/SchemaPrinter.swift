import JSONValues
import Vocabulary

/// Prints a schema as Java Avro's `Schema.toString` does. A named type is defined at its first use.
///
/// It does not recurse, because a chain of references can be much deeper than any one text.
struct SchemaPrinter {
    private enum Piece {
        case text(String)
        case type(Int, namespace: String)
    }

    private let graph: TypeGraph
    private let fullNames: Set<ExactText>
    private var defined: Set<Int>

    /// - Parameter byName: Types that are defined elsewhere.
    static func text(of graph: TypeGraph, byName: [Int]) -> String {
        var printer = SchemaPrinter(
            graph: graph, fullNames: Set(graph.types.map(\.name.full.exact)), defined: Set(byName))
        var output = ""
        var stack: [Piece] = [.type(graph.root, namespace: "")]
        while let piece = stack.popLast() {
            switch piece {
            case .text(let text): output += text
            case .type(let index, let namespace): stack += printer.pieces(of: index, in: namespace).reversed()
            }
        }
        return output
    }

    private mutating func pieces(of index: Int, in namespace: String) -> [Piece] {
        let type = graph[index]
        switch type.kind {
        case .record, .enum, .fixed:
            if defined.insert(index).inserted { return definition(of: type, in: namespace) }
            let isShadowed =
                type.name.namespace.isEmpty && fullNames.contains("\(namespace).\(type.name.simple)".exact)
            return [.text(JSON.string((isShadowed ? "." : "") + type.name.relative(to: namespace)).javaText)]
        case .union:
            return list(type.children.map { [.type($0, namespace: namespace)] })
        case .array, .map:
            let start = type.kind == .array ? #"{"type":"array","items":"# : #"{"type":"map","values":"#
            return [
                .text(start), .type(type.children[0], namespace: namespace),
                .text(members(type.properties) + "}"),
            ]
        default:
            let name = "\"\(type.kind.rawValue)\""
            return [.text(type.properties.isEmpty ? name : "{\"type\":\(name)\(members(type.properties))}")]
        }
    }

    private func definition(of type: AvroType, in enclosing: String) -> [Piece] {
        let namespace = type.name.namespace
        var start = "{\"type\":\"\(type.isError ? "error" : type.kind.rawValue)\""
        start += member("name", text: type.name.simple)
        if namespace.exact != enclosing.exact { start += member("namespace", text: namespace) }
        start += member("doc", text: type.doc)

        // Java omits the leading dot, which moves an alias from the null namespace into that of the type.
        let aliases = type.aliases.map {
            ($0.namespace.isEmpty && !namespace.isEmpty ? "." : "") + $0.relative(to: namespace)
        }
        let end = Piece.text(members(type.properties) + member(aliases: aliases) + "}")
        switch type.kind {
        case .record:
            let fields = list(type.fields.map { pieces(of: $0, in: namespace) })
            return [Piece.text(start + ",\"fields\":")] + fields + [end]
        case .enum:
            start += member("symbols", .strings(type.symbols)) + member("default", text: type.defaultSymbol)
        default: start += member("size", .of(type.fixedSize))
        }
        return [.text(start), end]
    }

    private func pieces(of field: AvroField, in namespace: String) -> [Piece] {
        let start = "{\"name\":\(JSON.string(field.name).javaText),\"type\":"
        var end = member("doc", text: field.doc) + member("default", field.defaultValue)
        if field.order != .ascending { end += member("order", text: field.order.rawValue) }
        end += member(aliases: field.aliases) + members(field.properties)
        return [.text(start), .type(field.type, namespace: namespace), .text(end + "}")]
    }

    private func list(_ items: [[Piece]]) -> [Piece] {
        var pieces: [Piece] = [.text("[")]
        for item in items {
            if pieces.count > 1 { pieces.append(.text(",")) }
            pieces += item
        }
        return pieces + [.text("]")]
    }

    /// With a leading comma, or empty if there is no value.
    private func member(_ name: String, _ value: JSON?) -> String {
        value.map { ",\(JSON.string(name).javaText):\($0.javaText)" } ?? ""
    }

    private func member(_ name: String, text: String?) -> String { member(name, text.map(JSON.string)) }

    private func member(aliases: [String]) -> String {
        aliases.isEmpty ? "" : member("aliases", .strings(aliases))
    }

    private func members(_ properties: [(String, JSON)]) -> String {
        properties.map { member($0, $1) }.joined()
    }
}
