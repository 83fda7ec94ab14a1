import SchemaModel
import Vocabulary

/// Where a subschema is: a resource is a document, or a subschema with its own `$id`.
struct Scope {
    var resource: Int
    var draft: Draft
}

/// Resolves references among a schema and its imports.
struct ResourceIndex {
    typealias Target = (value: Value, scope: Scope)

    private var resources: [(uri: URI, root: Target)] = []
    private var resourcesByURI: [URI: Int] = [:]
    private var importsByName: [URI: Int] = [:]
    private var anchors: [Anchor: Target] = [:]
    private var scopes: [ObjectIdentifier: Scope] = [:]
    private var indexes: [ObjectIdentifier: [ExactText: Value]] = [:]
    /// Each short reference costs as much as the base URI against which it is resolved.
    private var uriBytes: WorkBudget = WorkBudget(steps: 16 << 20)

    private static let defaultBase: URI = URI("schema://registry/")

    var isOverLimit: Bool { uriBytes.remaining < 0 }

    /// The first document is the schema itself, and names of imports are relative to its `$id`.
    mutating func addDocument(_ value: Value, name: String, draft: Draft) -> Scope {
        let scope = addResource(value, at: resolve(URI(name), against: resources.first?.uri), draft: draft)
        importsByName[resolve(URI(name), against: nil)] = scope.resource
        return scope
    }

    /// Records an `$id`, and returns the scope that it starts.
    mutating func identify(_ object: Value.Object, as id: String, in outer: Scope) -> Scope {
        var scope = outer
        let relative = URI(id)
        if relative.length > 0 {
            let uri = resolve(relative, against: resources[outer.resource].uri)
            if isRoot(object, of: outer) {
                resources[outer.resource].uri = uri
                if resourcesByURI[uri] == nil { resourcesByURI[uri] = outer.resource }
            } else {
                scope = addResource(.object(object), at: uri, draft: outer.draft)
            }
        }
        addAnchor(URI.fragment(of: id), to: object, in: scope)
        return scope
    }

    mutating func addAnchor(_ name: String, to object: Value.Object, in scope: Scope) {
        anchors[Anchor(resource: scope.resource, name: name.exact)] = (.object(object), scope)
    }

    func isRoot(_ object: Value.Object, of scope: Scope) -> Bool {
        resources[scope.resource].root.value.object === object
    }

    mutating func find(_ reference: String, from scope: Scope) -> Target? {
        guard let resource = findResource(URI(reference), from: scope) else { return nil }
        let (root, fragment) = (resources[resource].root, URI.fragment(of: reference).exact)
        if fragment.text.isEmpty { return root }
        let anchor = anchors[Anchor(resource: resource, name: fragment)]
        guard fragment.hasPrefix("/") else { return anchor }
        let steps = fragment.split(separator: "/", omittingEmptySubsequences: false).dropFirst().map(
            Self.unescaped)
        if let target = follow(steps, from: root) ?? anchor { return target }
        // Confluent also finds `definitions` under the newer name.
        return steps.first == "$defs" ? follow(["definitions"] + steps.dropFirst(), from: root) : nil
    }

    /// Whether it names a document that is not here, and that Confluent would download.
    mutating func isRemote(_ reference: String, from scope: Scope) -> Bool {
        let uri = URI(reference)
        return findResource(uri, from: scope) == nil
            && resolve(uri, against: resources[scope.resource].uri).isHTTP
    }

    private mutating func findResource(_ uri: URI, from scope: Scope) -> Int? {
        if uri.length == 0 { return scope.resource }
        let (absolute, name) = (
            resolve(uri, against: resources[scope.resource].uri), resolve(uri, against: nil)
        )
        return resourcesByURI[absolute] ?? importsByName[name]
    }

    private mutating func addResource(_ value: Value, at uri: URI, draft: Draft) -> Scope {
        let scope = Scope(resource: resources.count, draft: Draft(uri: value["$schema"]?.string) ?? draft)
        resources.append((uri, (value, scope)))
        if resourcesByURI[uri] == nil { resourcesByURI[uri] = scope.resource }
        if let object = value.object { scopes[object.id] = scope }
        return scope
    }

    private mutating func resolve(_ uri: URI, against base: URI?) -> URI {
        let base = base ?? Self.defaultBase
        return !isOverLimit && uriBytes.spend(uri.cost + base.cost) ? uri.resolved(against: base) : uri
    }

    private mutating func follow(_ steps: [String], from root: Target) -> Target? {
        var (value, scope) = root
        for step in steps {
            if let object = value.object {
                if indexes[object.id] == nil { indexes[object.id] = object.indexed() }
                guard let member = indexes[object.id]?[step] else { return nil }
                (value, scope) = (member, scopes[object.id] ?? scope)
            } else {
                guard let items = value.array, let index = Int(step), items.indices.contains(index) else {
                    return nil
                }
                value = items[index]
            }
        }
        return (value, scope)
    }

    /// RFC 6901, section 4.
    private static func unescaped(_ step: String) -> String {
        var (bytes, previous) = ([UInt8](), UInt8(0))
        for byte in step.utf8 {
            switch (Unicode.Scalar(previous), Unicode.Scalar(byte)) {
            case ("~", "0"): break
            case ("~", "1"): bytes[bytes.count - 1] = UInt8(ascii: "/")
            default: bytes.append(byte)
            }
            previous = byte
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
