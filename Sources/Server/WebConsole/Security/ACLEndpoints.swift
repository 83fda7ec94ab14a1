import BrokerRuntime
import HTTPServing
import JSONValues
import Metadata
import SecurityAdmin
import Server
import Vocabulary

struct ACLEndpoints {
    let call: APICall

    private var acls: ACLOperations { ACLOperations(call.admin) }

    func list() throws -> JSON {
        let isEnforced = call.host.broker.config.authorizer != nil
        let bindings = isEnforced ? try APIError.about("ACLs") { try acls.describe([ACLFilter()]) } : nil
        let rows = (bindings ?? []).map(Self.json)
        return call.page(rows) { $0.members.compactMap(\.1.string).joined(separator: "\t") }.json { $0 }
            .adding(["enforced": .bool(isEnforced)])
    }

    func create() throws -> JSON {
        let binding = try Self.binding(call.body)
        try Self.checkCanMatch(binding)
        try Self.check(acls.create([binding]))
        return Self.json(binding)
    }

    func delete() throws -> HTTPServer.Answer {
        let outcome = try acls.delete([ACLFilter(exactly: Self.binding(call.parameters))])
        try Self.check(outcome)
        if outcome.changed.isEmpty { throw APIError(404, "RESOURCE_NOT_FOUND", "The ACL does not exist.") }
        return .done
    }

    private static func check(_ outcome: ACLOperations.Outcome) throws {
        guard let refusal = outcome.refusals.first else { return }
        guard refusal.code == .securityDisabled else {
            throw APIError(refusal.code, refusal.message, about: "ACL")
        }
        throw APIError(
            409, refusal.code.name,
            "The cluster has no authorizer. Set authorizer.class.name on every broker.")
    }

    /// Like `needletail acl add`, refuses an ACL that would have no effect.
    private static func checkCanMatch(_ acl: ACLBinding) throws(APIError) {
        let parts = acl.principal.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, !parts.contains("") else {
            throw .invalid("The principal must be TYPE:NAME, such as User:alice.")
        }
        if parts[0] != "User", parts[0].lowercased() == "user" {
            throw .invalid("Principal types are case-sensitive. Write 'User:\(parts[1])'.")
        }
        guard acl.host == ACLBinding.anyHost || isIPAddress(acl.host) else {
            throw .invalid("The host must be one IP address, or '*'.")
        }
        let operations = ACLOperations.applicable(to: acl.resourceType)
        guard operations.contains(acl.operation) else {
            let names = operations.map(\.name).joined(separator: ", ")
            throw .invalid("The operations on a \(acl.resourceType.name) are \(names).")
        }
        if acl.resourceName == ACLBinding.anyResource {
            if acl.patternType == .prefixed {
                throw .invalid("'*' matches every name only as a literal pattern.")
            }
        } else if acl.resourceType == .topic, acl.resourceName.text.utf8.contains(UInt8(ascii: "*")) {
            throw .invalid("A topic name cannot contain '*'. Leave it out, and use a prefixed pattern.")
        }
    }

    private static func binding(_ fields: JSON) throws -> ACLBinding {
        func text(_ field: String) throws -> String {
            guard let text = fields[field]?.string else {
                throw APIError.invalid("Specify the ACL's \(field).")
            }
            return text
        }
        func choice<Value: CaseIterable>(_ field: String, _ name: (Value) -> String) throws -> Value {
            let given = try text(field)
            if let value = Value.allCases.first(where: { name($0) == given }) { return value }
            throw APIError.invalid(
                "\(field) must be one of \(Value.allCases.map(name).joined(separator: ", ")).")
        }
        return try ACLBinding(
            resourceType: choice("resourceType", \ACLResourceType.name),
            resourceName: text("resourceName").exact,
            patternType: choice("patternType", \ACLPatternType.name), principal: text("principal").exact,
            host: text("host"), operation: choice("operation", \ACLOperation.name),
            permission: choice("permission", \ACLPermission.name))
    }

    /// The list is sorted by the fields in this order.
    private static func json(_ acl: ACLBinding) -> JSON {
        [
            "principal": .string(acl.principal.text), "resourceType": .string(acl.resourceType.name),
            "resourceName": .string(acl.resourceName.text), "patternType": .string(acl.patternType.name),
            "operation": .string(acl.operation.name), "permission": .string(acl.permission.name),
            "host": .string(acl.host),
        ]
    }
}
