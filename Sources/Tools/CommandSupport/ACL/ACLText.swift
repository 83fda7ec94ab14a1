import ClientRuntime
package import JSONValues
package import Metadata
import SecurityAdmin
import Vocabulary

/// ACLs as the commands print them.
package enum ACLText {
    package static func show(_ bindings: [ACLBinding], asJSON: Bool) {
        if asJSON {
            for binding in bindings { print(json(binding)) }
            return
        }
        if bindings.isEmpty { return }
        let rows = bindings.map {
            [
                $0.resourceType.word, $0.resourceName.text, $0.patternType.name.lowercased(),
                $0.principal.text, $0.host, $0.operation.word, $0.permission.name.lowercased(),
            ]
        }
        printTextTable(
            [["resource", "name", "pattern", "principal", "host", "operation", "permission"]] + rows)
    }

    package static func json(_ binding: ACLBinding) -> JSON {
        .object([
            ("resourceType", .string(binding.resourceType.name)),
            ("resourceName", .string(binding.resourceName.text)),
            ("patternType", .string(binding.patternType.name)),
            ("principal", .string(binding.principal.text)), ("host", .string(binding.host)),
            ("operation", .string(binding.operation.name)), ("permission", .string(binding.permission.name)),
        ])
    }

    /// `allow User:alice to read topic prefix orders. from any host`
    package static func sentence(_ binding: ACLBinding) -> String {
        let resource = name(
            of: binding.resourceType, binding.resourceName.text, prefixed: binding.patternType == .prefixed)
        let host = binding.host == ACLBinding.anyHost ? "any host" : binding.host
        return "\(binding.permission.name.lowercased()) \(binding.principal) \(binding.operation.word) on "
            + "\(resource) from \(host)"
    }

    package static func name(of type: ACLResourceType, _ name: String, prefixed: Bool = false) -> String {
        if type == .cluster { return "the cluster" }
        return "\(type.word) \(prefixed ? "prefix " : "")\(name)"
    }

    /// The words of the command that adds or removes exactly this ACL.
    package static func command(_ verb: String, _ binding: ACLBinding) -> [String] {
        var words = ["needletail", "acl", verb] + option("--principal", binding.principal.text)
        words +=
            binding.resourceType == .cluster
            ? ["--cluster"] : option(binding.resourceType.option, binding.resourceName.text)
        if binding.patternType == .prefixed { words.append("--prefixed") }
        words += ["--operation", binding.operation.word]
        // For `remove`, an omitted host would match every host.
        if binding.host != ACLBinding.anyHost || verb == "remove" { words += ["--host", binding.host] }
        return binding.permission == .deny ? words + ["--deny"] : words
    }

    private static func option(_ name: String, _ value: String) -> [String] {
        value.exact.hasPrefix("-") ? ["\(name)=\(value)"] : [name, value]
    }
}

extension ACLOperation {
    /// `describe-configs`
    package var word: String { String(name.lowercased().map { $0 == "_" ? "-" : $0 }) }
}

extension ACLResourceType {
    package var word: String {
        self == .user ? "token-owner" : String(name.lowercased().map { $0 == "_" ? "-" : $0 })
    }

    package var option: String { "--\(word)" }

    package var operations: [ACLOperation] { ACLOperations.applicable(to: self) }
}
