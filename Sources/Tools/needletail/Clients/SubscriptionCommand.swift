import Admin
import ArgumentParser
import Assembly
import ClientRuntime
import CommandSupport
import Configuration
import JSONValues
import Messages
import Metadata
import Vocabulary

private let subscriptionResource: Int8 = ConfigResource.Kind.clientMetrics.rawValue

struct SubscriptionCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "subscription", abstract: "Choose the metrics that clients push to /metrics.",
        discussion: """
            Examples:
              needletail client subscription set all --metrics '*'
              needletail client subscription list
              needletail client subscription delete all
            """,
        subcommands: [SubscriptionSet.self, SubscriptionList.self, SubscriptionDelete.self])
}

struct SubscriptionSet: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "set", abstract: "Create or replace a subscription.",
        discussion: """
            A running client notices at its next push, or within 5 minutes if it had no subscription.

            The attributes of --match are client_id, client_instance_id, client_software_name, \
            client_software_version, client_source_address and client_source_port.

            Examples:
              needletail client subscription set all --metrics '*'
              needletail client subscription set shop --metrics org.apache.kafka.producer. --match 'client_id=shop-.*'
            """)

    @Argument(help: "The subscription's name.") var name: String
    @Option(help: ArgumentHelp("A prefix of metric names, or * for all. Repeatable.", valueName: "prefix"))
    var metrics: [String]
    @Option(help: ArgumentHelp("The time between pushes, from 100ms to 1h.", valueName: "time"))
    var interval: TimeSpan = TimeSpan(milliseconds: 30_000)
    @Option(help: ArgumentHelp("Only clients that match. Repeatable.", valueName: "attribute=regex"))
    var match: [String] = []
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let values = [
            ("metrics", metrics.joined(separator: ",")), ("interval.ms", "\(interval.milliseconds)"),
            ("match", match.joined(separator: ",")),
        ]
        try AdminSession(connection).alter(
            AdminRequests.alterConfigs(subscriptionResource, name, set: values, delete: []))
        print("set subscription \(name); running clients may take 5 minutes to notice")
    }
}

struct SubscriptionList: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "list", abstract: "List the subscriptions.",
        discussion: """
            Examples:
              needletail client subscription list --json
            """)

    @Flag(help: "Print one line of JSON per subscription.") var json: Bool = false
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let session = try AdminSession(connection)
        let names = try session.subscriptionNames()
        if names.isEmpty { return json ? () : complain("no subscriptions found") }
        var rows = [["name", "interval", "metrics", "match"]]
        for result in try session.call(AdminRequests.describeConfigs(subscriptionResource, names)).results {
            try requireSuccess(result.errorCode, result.errorMessage)
            let value = { (name: String) in
                ConfigDefinition.trimmed(result.configs.first { $0.name == name }?.value ?? "")
            }
            let cells = [result.resourceName, value("interval.ms") + " ms", value("metrics"), value("match")]
            rows.append(cells.map { $0.isEmpty ? "-" : $0 })
            let object: JSON = [
                "name": .string(result.resourceName), "intervalMs": .of(Int64(value("interval.ms"))),
                "metrics": .strings(ConfigDefinition.list(value("metrics"))),
                "match": .strings(ConfigDefinition.list(value("match"))),
            ]
            if json { print(object) }
        }
        if !json { printTextTable(rows) }
    }
}

struct SubscriptionDelete: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "delete", abstract: "Delete a subscription.",
        discussion: """
            Examples:
              needletail client subscription delete shop
            """)

    @Argument(help: "The subscription's name.") var name: String
    @Flag(help: "Do not warn if it does not exist.") var ifExists: Bool = false
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let session = try AdminSession(connection)
        guard try session.subscriptionNames().contains(where: { $0.exact == name.exact }) else {
            if ifExists { return }
            return complain(
                "warning: subscription \(name) does not exist; run 'needletail client subscription list' to list them"
            )
        }
        try session.alter(
            AdminRequests.alterConfigs(
                subscriptionResource, name, set: [], delete: ConfigCatalogue.clientMetrics.names))
        print("deleted subscription \(name)")
    }
}

extension AdminSession {
    fileprivate func subscriptionNames() throws -> [String] {
        // Version 0 lists only subscriptions.
        let response = try call(ListConfigResourcesRequest(), versionMax: 0)
        try requireSuccess(response.errorCode, needs: "describe-configs on the cluster")
        return response.configResources.map(\.resourceName)
    }
}
