import CAssets
import HTTPClients
import JSONValues
import Server
import Vocabulary

/// The OpenAPI document, which also drives routing and validation, so that the server cannot differ from it.
struct APIDocument: Sendable {
    struct Operation: Sendable {
        let id: String
        let method: String
        let template: [String]
        let parameters: [(name: String, isInQuery: Bool, schema: APISchema)]
        let bodySchema: APISchema?
        let access: RouteAccess
    }

    static let prefix: String = "/api/v1/"
    private static let accesses: [String: RouteAccess] = ["public": .anyone, "metrics": .clients]
    static let shared: APIDocument = APIDocument()

    let bytes: [UInt8]
    private var operations: [Operation] = []

    private init() {
        bytes = nt_openapi_document().contents
        guard let root = try? JSONCodec.parse(bytes) else { invariantFailed("openapi.json does not parse") }
        for (path, methods) in root["paths"]?.members ?? [] {
            operations += methods.members.map { method, operation in
                Operation(
                    id: operation["operationId"]?.string ?? "", method: method.uppercased(),
                    template: path.split(separator: "/").map(String.init),
                    parameters: (operation["parameters"]?.items ?? []).map { $0.resolved(in: root) }.map {
                        (
                            $0["name"]?.string ?? "", $0["in"]?.string == "query",
                            APISchema($0["schema"] ?? .null, in: root)
                        )
                    },
                    bodySchema: operation["requestBody"]?["content"]?["application/json"]?["schema"].map {
                        APISchema($0, in: root)
                    },
                    access: Self.accesses[operation["x-access"]?.string ?? ""] ?? .unrestricted)
            }
        }
    }

    func operation(method: String, path: String) throws(APIError) -> Operation {
        let segments = Self.segments(of: path)
        let matches = operations.filter { operation in
            operation.template.elementsEqual(segments) { $0.hasPrefix("{") ? !$1.isEmpty : $0 == $1 }
        }
        if let match = matches.first(where: { $0.method == (method == "HEAD" ? "GET" : method) }) {
            return match
        }
        if matches.isEmpty {
            throw APIError(404, "NOT_FOUND", "No such path. \(Self.prefix)openapi.json lists the operations.")
        }
        let allowed = matches.map(\.method).joined(separator: ", ")
        var error = APIError(405, "METHOD_NOT_ALLOWED", "This path accepts \(allowed).")
        error.headers = [("allow", allowed)]
        throw error
    }

    /// The valid path and query parameters, with defaults, as an object.
    func parameters(of operation: Operation, path: String, query: String) throws(APIError) -> JSON {
        var given: [String: String] = [:]
        for pair in query.split(separator: "&") {
            let parts = pair.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let name = try Self.decode(parts[0], isQuery: true)
            guard
                operation.parameters.contains(where: {
                    $0.name == name && $0.isInQuery
                })
            else {
                throw .invalid(
                    "Unknown query parameter '\(name.prefix(100))'. \(Self.prefix)openapi.json lists the parameters."
                )
            }
            guard
                given.updateValue(
                    try Self.decode(parts.count > 1 ? parts[1] : "", isQuery: true), forKey: name) == nil
            else {
                throw .invalid("The query parameter \(name) is repeated.")
            }
        }
        for (name, segment) in zip(operation.template, Self.segments(of: path)) where name.hasPrefix("{") {
            given[String(name.dropFirst().dropLast())] = try Self.decode(segment, isQuery: false)
        }
        var values: [(String, JSON)] = []
        for (name, _, schema) in operation.parameters {
            guard let value = given[name].map(schema.value) ?? schema.defaultValue else { continue }
            try schema.validate(value, at: name)
            values.append((name, value))
        }
        return .object(values)
    }

    private static func segments(of path: String) -> [Substring] {
        path.hasPrefix(prefix)
            ? path.dropFirst(prefix.count).split(separator: "/", omittingEmptySubsequences: false) : []
    }

    static func decode(_ text: Substring, isQuery: Bool) throws(APIError) -> String {
        let spaced = text.unicodeScalars.map { isQuery && $0 == "+" ? " " : $0 }
        guard let bytes = Text.strictlyPercentDecoded(Substring(Substring.UnicodeScalarView(spaced))) else {
            throw .invalid("The URL has a % without two hexadecimal digits. Write % as %25.")
        }
        guard let decoded = String(validating: bytes, as: UTF8.self) else {
            throw .invalid("The URL does not decode to UTF-8.")
        }
        return decoded
    }
}

extension nt_asset {
    var contents: [UInt8] { Array(UnsafeBufferPointer(start: bytes, count: count)) }
}
