import BrokerRuntime
import CommitLog
import MetadataLog
import Vocabulary

/// Formats a node's empty directories before its first start.
///
/// The result is what `needletail format` writes, so a replaced volume is recognized as one by the other nodes.
package enum FirstStartFormat {
    /// The Apache image's default. Nodes that format separately need a common id.
    private static let defaultClusterID = "5L6g3nShT-eMCtK--X86sw"

    /// For `start --env`. Writes nothing if the configuration has problems, or the directories hold anything.
    /// - Returns: the properties to start with. They report what was formatted, or why that failed.
    package static func run(_ environment: ContainerEnvironment) -> Properties {
        let properties: Properties = environment.startProperties.resolved
        return environment.formatsStorage ? run(properties, in: environment) : properties
    }

    /// The same for `start --format`.
    package static func run(_ properties: Properties) -> Properties { run(properties.resolved, in: nil) }

    private static func run(_ resolved: Properties, in environment: ContainerEnvironment?) -> Properties {
        var properties: Properties = resolved
        guard let settings = try? BrokerSettings(properties) else { return properties }
        do throws(SettingsProblems) {
            let member = StorageFormat.Member(
                file: environment == nil ? "--format" : "--env", settings: settings)
            let storage = try FormatStorage(member)
            guard !storage.isFormatted,
                let format = try format(
                    environment, settings, knownID: storage.clusterIDs.first?.id, &properties)
            else {
                return properties
            }
            var generator = SystemRandomNumberGenerator()
            properties.notes += try format.run([member], using: &generator)
        } catch {
            for problem in error.problems { properties.refuse(problem.place, problem.message) }
        }
        return properties
    }

    /// - Parameter knownID: the cluster id that the configuration or one of the directories has.
    /// - Returns: nil if the broker can format the directories itself.
    private static func format(
        _ environment: ContainerEnvironment?, _ settings: BrokerSettings, knownID: String?,
        _ properties: inout Properties
    ) throws(SettingsProblems) -> StorageFormat? {
        let quorum = settings.broker.quorum
        let hasStaticVoters = !(properties["controller.quorum.voters"] ?? "").isEmpty
        let mayHavePeers =
            hasStaticVoters || !quorum.hasBrokerRole || !quorum.isAlone || environment?.initialVoters != nil
        guard mayHavePeers || environment?.scramUsers.isEmpty == false else { return nil }
        var format = StorageFormat()
        format.ignoresFormatted = true
        format.scramUsers = environment?.scramUsers ?? []
        if settings.clusterID == nil { format.clusterID = knownID }
        if environment == nil, knownID == nil, !quorum.isAlone {
            throw SettingsProblems(
                place: "--format",
                message: "the nodes of a cluster need a common id. Set the same cluster.id on each; "
                    + "'needletail format --random-uuid' prints a new one")
        }
        if environment != nil, mayHavePeers, knownID == nil {
            format.clusterID = defaultClusterID
            properties.warn(
                "CLUSTER_ID",
                "it is not set, so the default \(defaultClusterID) is used; give each cluster its own id")
        }
        if let voters = environment?.initialVoters,
            voters.contains(where: { $0.id.value == settings.nodeID })
        {
            format.voters = .given(voters)
        } else if !hasStaticVoters, !quorum.isAlone {
            format.voters = .none
            if quorum.mayVote {
                let voters: String =
                    environment == nil ? "controller.quorum.voters" : "KAFKA_CONTROLLER_QUORUM_VOTERS"
                properties.warn(
                    properties.property("controller.quorum.bootstrap.servers")?.place ?? "--env",
                    "this node waits to join an existing quorum; a new cluster needs \(voters) and empty volumes"
                )
            }
        }
        return format
    }
}
