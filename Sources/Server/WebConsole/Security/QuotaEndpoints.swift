import HTTPServing
import JSONValues
import Metadata
import SecurityAdmin
import Vocabulary

struct QuotaEndpoints {
    let call: APICall

    private var quotas: QuotaOperations { QuotaOperations(call.admin) }

    func list() throws -> JSON {
        let entries = try APIError.about("quotas") { try quotas.describe(QuotaEntity(), exactly: false) }
        let page = call.page(entries) { entry in
            entry.entity.components.map { type, name in name.map { "\(type)=\($0)" } ?? type }.joined(
                separator: "\t")
        }
        return page.json { entry in
            let values = QuotaKey.allCases.compactMap { key in
                entry.values[key].map { (key.rawValue, JSON.number($0)) }
            }
            return [
                "entity": .array(
                    entry.entity.components.map { ["type": .string($0.type), "name": .of($0.name)] }),
                "values": .object(values),
            ]
        }
    }

    func alter() throws -> HTTPServer.Answer {
        let (entity, given) = (try entity(), call.body["values"] ?? .null)
        let keys = QuotaKey.allCases.filter { given[$0.rawValue] != nil }
        var values = QuotaValues()
        for key in keys { values[key] = given[key.rawValue]?.number }
        // Another tool may have set a quota under a mistaken name, and it must be removable.
        if !values.isEmpty { try Self.checkNames(of: entity) }
        try APIError.about("quota of \(entity)") { try quotas.alter(entity, keys, to: values) }
        return .done
    }

    private func entity() throws -> QuotaEntity {
        let components = (call.body["entity"]?.items ?? []).map {
            (type: $0["type"]?.string ?? "", name: $0["name"]?.string)
        }
        do { return try QuotaEntity(components: components) } catch {
            throw APIError(error.code, error.message, about: "quota")
        }
    }

    /// Like `needletail quota set`, refuses names that would not match the intended clients.
    private static func checkNames(of entity: QuotaEntity) throws(APIError) {
        for case (let type, let name?) in entity.components {
            if ["", "*", "<default>"].contains(name) {
                throw .invalid("'\(name)' is not a wildcard. Use the default \(type), whose name is null.")
            }
            if type == "user", name.exact.hasPrefix("User:") {
                throw .invalid("Specify the user's name without 'User:'.")
            }
            if type == "ip", !isIPAddress(name) { throw .invalid("'\(name)' is not an IP address.") }
        }
    }
}
