import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import JSONValues
import Messages
import Metadata
import Vocabulary

struct QuotaEntityOptions: ParsableArguments {
    @Option(help: ArgumentHelp("A user.", valueName: "name")) var user: String?
    @Flag(help: "The default for users.") var defaultUser: Bool = false
    @Option(help: ArgumentHelp("A client id.", valueName: "id")) var clientID: String?
    @Flag(help: "The default for client ids.") var defaultClientID: Bool = false
    @Option(help: ArgumentHelp("A client's IP address.", valueName: "address")) var address: String?
    @Flag(help: "The default for addresses.") var defaultAddress: Bool = false

    var entity: QuotaEntity {
        func name(_ text: String?, _ isDefault: Bool) -> QuotaEntity.Name {
            text.map { .named($0.exact) } ?? (isDefault ? .default : .any)
        }
        return QuotaEntity(
            user: name(user, defaultUser), clientID: name(clientID, defaultClientID),
            ip: name(address, defaultAddress))
    }

    func validate() throws {
        let options = [
            ("user", user, defaultUser), ("client-id", clientID, defaultClientID),
            ("address", address, defaultAddress),
        ]
        for (option, name, isDefault) in options {
            if name != nil, isDefault {
                throw ValidationError("--\(option) and --default-\(option) cannot be used together.")
            }
            if name == "" { throw ValidationError("--\(option) must not be empty.") }
            if name == "*" || name == "<default>" {
                throw ValidationError("--\(option) takes one name. For the default, use --default-\(option).")
            }
        }
        if user?.exact.hasPrefix("User:") == true {
            throw ValidationError("--user takes a name without 'User:'.")
        }
        if let address, !isIPAddress(address) { throw ValidationError("'\(address)' is not an IP address.") }
        if entity.ip != .any, entity.components.count > 1 {
            throw ValidationError("An address cannot be combined with a user or a client id.")
        }
    }

    func requireEntity() throws {
        guard entity.components.isEmpty else { return }
        throw ValidationError("Specify --user, --client-id or --address, or one of their defaults.")
    }
}

/// The client quota requests (KIP-546).
struct QuotaSession {
    struct Entry {
        let entity: QuotaEntity
        let values: QuotaValues

        var json: JSON {
            let names = entity.components.map { ($0.type, $0.name.map(JSON.string) ?? .null) }
            let quotas = QuotaKey.allCases.compactMap { key in
                values[key].map { (key.rawValue, Int64(exactly: $0).map(JSON.int) ?? .number($0)) }
            }
            return .object([("entity", .object(names)), ("quotas", .object(quotas))])
        }

        static func text(_ value: Double?) -> String {
            guard let value else { return "-" }
            return Int64(exactly: value).map { "\($0)" } ?? "\(value)"
        }
    }

    private let session: AdminSession

    init(_ connection: ConnectionOptions) throws { session = try AdminSession(connection) }

    /// - Parameter exactly: excludes entities that have further components.
    func describe(_ entity: QuotaEntity, exactly: Bool) throws -> [Entry] {
        var request = DescribeClientQuotasRequest()
        request.strict = exactly
        request.components = entity.components.map { type, name in
            var component = DescribeClientQuotasRequest.ComponentData()
            component.entityType = type
            // 0 matches the name, and 1 the default.
            component.matchType = name == nil ? 1 : 0
            component.match = name
            return component
        }
        let response = try session.call(request)
        try requireSuccess(
            response.errorCode, response.errorMessage, needs: "describe-configs on the cluster")
        let entries = (response.entries ?? []).map { entry in
            func name(_ type: String) -> QuotaEntity.Name {
                guard let component = entry.entity.first(where: { $0.entityType == type }) else {
                    return .any
                }
                return component.entityName.map { .named($0.exact) } ?? .default
            }
            var values = QuotaValues()
            for quota in entry.values {
                if let key = QuotaKey(rawValue: quota.key) { values[key] = quota.value }
            }
            let entity = QuotaEntity(user: name("user"), clientID: name("client-id"), ip: name("ip"))
            return Entry(entity: entity, values: values)
        }
        return entries.sorted { $0.entity < $1.entity }
    }

    /// Removes each key that has no value.
    func alter(_ entity: QuotaEntity, _ keys: [QuotaKey], to values: QuotaValues) throws {
        var entry = AlterClientQuotasRequest.EntryData()
        entry.entity = entity.components.map { type, name in
            var component = AlterClientQuotasRequest.EntityData()
            (component.entityType, component.entityName) = (type, name)
            return component
        }
        entry.ops = keys.map { key in
            var change = AlterClientQuotasRequest.OpData()
            (change.key, change.value, change.remove) = (key.rawValue, values[key] ?? 0, values[key] == nil)
            return change
        }
        var request = AlterClientQuotasRequest()
        request.entries = [entry]
        for result in try session.call(request).entries {
            try requireSuccess(result.errorCode, result.errorMessage, needs: "alter-configs on the cluster")
        }
    }
}
