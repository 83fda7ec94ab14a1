import ArgumentParser
import ClientRuntime
import CommandSupport
import Metadata
import Vocabulary

struct QuotaCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "quota",
        abstract: "Manage client quotas by user, client id and address.",
        discussion: """
            Each broker enforces a quota separately. A default applies to each user, client id or address \
            that has no quota of its own.

            Examples:
              needletail quota set --user alice --producer-byte-rate 10MB
              needletail quota set --default-address --connection-creation-rate 50
              needletail quota list
              needletail quota remove --user alice
            """,
        subcommands: [QuotaSet.self, QuotaList.self, QuotaRemove.self])
}

struct QuotaSet: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "set", abstract: "Set quotas.",
        discussion: """
            The other quotas of the same clients keep their values.

            Examples:
              needletail quota set --user alice --producer-byte-rate 10MB --consumer-byte-rate 20MB
              needletail quota set --user alice --client-id importer --request-percentage 50
              needletail quota set --default-user --controller-mutation-rate 10
              needletail quota set --address 10.0.0.7 --connection-creation-rate 20
            """)

    @OptionGroup(title: "Clients") var clients: QuotaEntityOptions
    @Option(help: ArgumentHelp("Produced bytes per second, such as 10MB.", valueName: "bytes"))
    var producerByteRate: ByteSize?
    @Option(help: ArgumentHelp("Fetched bytes per second.", valueName: "bytes"))
    var consumerByteRate: ByteSize?
    @Option(help: ArgumentHelp("Request handling time. 100 is one thread.", valueName: "percent"))
    var requestPercentage: Double?
    @Option(help: ArgumentHelp("Partitions created or deleted per second.", valueName: "rate"))
    var controllerMutationRate: Double?
    @Option(help: ArgumentHelp("New connections per second. Only for addresses.", valueName: "rate"))
    var connectionCreationRate: Int?
    @Flag(help: "Print the new values as JSON.") var json: Bool = false
    @OptionGroup var connection: ConnectionOptions

    var values: QuotaValues {
        var values = QuotaValues()
        values.producerByteRate = producerByteRate.map { Double($0.bytes) }
        values.consumerByteRate = consumerByteRate.map { Double($0.bytes) }
        values.requestPercentage = requestPercentage
        values.controllerMutationRate = controllerMutationRate
        values.connectionCreationRate = connectionCreationRate.map(Double.init)
        return values
    }

    func validate() throws {
        try clients.requireEntity()
        if values.isEmpty { throw ValidationError("Specify a quota, such as --producer-byte-rate 10MB.") }
        for key in QuotaKey.allCases {
            guard let value = values[key] else { continue }
            guard value > 0, value.isFinite else {
                throw ValidationError(
                    "\(key.option) must be above 0. 'needletail quota remove' lifts a quota.")
            }
            let isForAddress = clients.entity.ip != .any
            if isForAddress != (key == .connectionCreationRate) {
                let owner = isForAddress ? "users and client ids" : "addresses"
                throw ValidationError("\(key.option) applies only to \(owner).")
            }
        }
    }

    func run() throws {
        let session = try QuotaSession(connection)
        let keys = QuotaKey.allCases.filter { values[$0] != nil }
        try session.alter(clients.entity, keys, to: values)
        for key in [QuotaKey.producerByteRate, .consumerByteRate] {
            guard let rate = values[key], rate < 1000 else { continue }
            complain(
                "warning: \(key.option) is \(Int(rate)) bytes per second; for megabytes, write \(Int(rate))MB"
            )
        }
        if json { return print(QuotaSession.Entry(entity: clients.entity, values: values).json) }
        for key in keys {
            print("\(clients.entity): \(key.rawValue)=\(QuotaSession.Entry.text(values[key]))")
        }
    }
}

struct QuotaList: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "List quotas.",
        discussion: """
            The options are filters. In JSON, an entity's null name is the default.

            Examples:
              needletail quota list
              needletail quota list --user alice --json
            """)

    @OptionGroup(title: "Clients") var clients: QuotaEntityOptions
    @Flag(help: "Print one line of JSON per entity.") var json: Bool = false
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let entries = try QuotaSession(connection).describe(clients.entity, exactly: false)
        if json {
            for entry in entries { print(entry.json) }
            return
        }
        if entries.isEmpty { return complain("no quotas found") }
        var rows = [["user", "client id", "address", "quota", "value"]]
        for entry in entries {
            let names = [entry.entity.user, entry.entity.clientID, entry.entity.ip].map(Self.text)
            for key in QuotaKey.allCases where entry.values[key] != nil {
                rows.append(names + [key.rawValue, QuotaSession.Entry.text(entry.values[key])])
            }
        }
        printTextTable(rows)
    }

    private static func text(_ name: QuotaEntity.Name) -> String {
        switch name {
        case .any: "-"
        case .default: "<default>"
        case .named(let name): name.text
        }
    }
}

struct QuotaRemove: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove", abstract: "Remove quotas.",
        discussion: """
            Removes the named quotas of exactly these clients, or all their quotas if none is named.

            Examples:
              needletail quota remove --user alice
              needletail quota remove --default-user --producer-byte-rate
            """)

    @OptionGroup(title: "Clients") var clients: QuotaEntityOptions
    @Flag(help: "Remove the produce quota.") var producerByteRate: Bool = false
    @Flag(help: "Remove the fetch quota.") var consumerByteRate: Bool = false
    @Flag(help: "Remove the request time quota.") var requestPercentage: Bool = false
    @Flag(help: "Remove the controller mutation quota.") var controllerMutationRate: Bool = false
    @Flag(help: "Remove the connection rate quota.") var connectionCreationRate: Bool = false
    @Flag(help: "Do not warn if no such quota is set.") var ifExists: Bool = false
    @OptionGroup var connection: ConnectionOptions

    func validate() throws { try clients.requireEntity() }

    func run() throws {
        let flags: [QuotaKey: Bool] = [
            .producerByteRate: producerByteRate, .consumerByteRate: consumerByteRate,
            .requestPercentage: requestPercentage, .controllerMutationRate: controllerMutationRate,
            .connectionCreationRate: connectionCreationRate,
        ]
        let named = QuotaKey.allCases.filter { flags[$0] == true }
        let session = try QuotaSession(connection)
        let current = try session.describe(clients.entity, exactly: true).first?.values
        let keys = (named.isEmpty ? QuotaKey.allCases : named).filter { current?[$0] != nil }
        if keys.isEmpty {
            if ifExists { return }
            return complain(
                "warning: \(clients.entity) has no such quota; run 'needletail quota list' to list the quotas"
            )
        }
        try session.alter(clients.entity, keys, to: QuotaValues())
        for key in keys { print("\(clients.entity): removed \(key.rawValue)") }
    }
}

extension QuotaKey {
    var option: String { "--" + String(rawValue.map { $0 == "_" ? "-" : $0 }) }
}
