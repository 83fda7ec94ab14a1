import ArgumentParser
import ClientRuntime
import CommandSupport
import JSONValues
import Metadata
import SecurityAdmin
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

/// `QuotaOperations` with the CLI's output and error messages.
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

    private let quotas: QuotaOperations

    init(_ connection: ConnectionOptions) throws { quotas = QuotaOperations(try AdminSession(connection)) }

    func describe(_ entity: QuotaEntity, exactly: Bool) throws -> [Entry] {
        try needing(.describeConfigs) { try quotas.describe(entity, exactly: exactly) }
            .map { Entry(entity: $0.entity, values: $0.values) }
    }

    func alter(_ entity: QuotaEntity, _ keys: [QuotaKey], to values: QuotaValues) throws {
        try needing(.alterConfigs) { try quotas.alter(entity, keys, to: values) }
    }
}
