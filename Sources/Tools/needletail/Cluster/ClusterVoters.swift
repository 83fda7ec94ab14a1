import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Messages
import Server
import Vocabulary

struct ClusterAddVoter: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "add-voter", abstract: "Add a broker or a controller to the quorum's voters.",
        discussion: """
            The broker must be running, and formatted with --no-initial-voters. It becomes a voter once it \
            has caught up. A voter whose disk was replaced regains its vote automatically and does not need \
            this command.

            Examples:
              needletail cluster add-voter 4 --endpoint broker4:9093
              needletail cluster add-voter 4 --endpoint broker4:9093 --directory-id O1yZyXQqRHu1cWrCvCMsJQ
            """)

    @Argument(help: "The broker's node.id.") var id: Int32
    @Option(help: ArgumentHelp("The broker's controller listener.", valueName: "host:port"))
    var endpoint: HostAndPort
    @Option(help: ArgumentHelp("The directory.id in its meta.properties. (default: the running broker's)", valueName: "id"))
    var directoryId: String?
    @Flag(help: "Add the voter even if its endpoint refuses connections from this machine.") var skipEndpointCheck = false
    @OptionGroup var connection: QuorumConnectionOptions

    func run() throws {
        let session = try AdminSession(connection)
        var needsEndpointCheck = !skipEndpointCheck
        var addition = VoterAddition(of: id, directory: try directoryId.map(parseDirectory))
        var quorum = try QuorumView(session).partition
        let before = quorum.voter(id)?.replicaDirectoryId
        let start = now()
        while true {
            var limitMs = connection.requestTimeout
            let obstacle: String
            switch addition.step(quorum) {
            case .done:
                if quorum.voter(id)?.replicaDirectoryId == before { throw Failure.failed("broker \(id) is already a voter") }
                return print("broker \(id) is now a voter")
            case .add(let directory):
                if needsEndpointCheck, directoryId == nil || quorum.observers.contains(where: { $0.replicaId == id }) {
                    try checkEndpoint()
                    needsEndpointCheck = false
                }
                guard let error = try add(directory, session) else { return print("broker \(id) is now a voter") }
                obstacle = "broker \(id): \(error)"
            case .awaitReplacement:
                obstacle =
                    "broker \(id) has not taken over the vote of its old disk; check its log, "
                    + "or run 'needletail cluster remove-voter \(id)' and then this command again"
            case .awaitConnection:
                limitMs = min(limitMs, Self.connectMs)
                obstacle = "broker \(id) is not connected to the quorum\(directoryId.map { " with directory \($0)" } ?? ""); start it first"
            }
            if now() >= start.adding(milliseconds: limitMs) { throw Failure.failed(obstacle) }
            try session.pause()
            quorum = try QuorumView(session).partition
        }
    }

    private static let connectMs: Int64 = 5000

    /// The controller listeners may be on a network that this machine cannot reach, so only a refusal is an error.
    private func checkEndpoint() throws {
        let address = Endpoint(host: endpoint.host, port: Int32(endpoint.port))
        switch EndpointProbe(host: endpoint.host, port: endpoint.port) {
        case .accepted, .other: break
        case .unknown: complain("warning: cannot check \(address) from here; the other voters must be able to connect to it")
        case .refused:
            throw Failure.failed(
                "nothing listens at \(address); pass the controller listener of node \(id) as --endpoint, or use --skip-endpoint-check")
        }
    }

    /// - Returns: nil on success, or an error that a concurrent voter change or election can cause.
    private func add(_ directory: UUID128, _ session: AdminSession) throws -> ClientError? {
        let request = AdminRequests.addVoter(
            id, directory: directory, host: endpoint.host, port: endpoint.port, timeoutMs: Int32(clamping: connection.requestTimeout))
        let response = try session.call(request, to: .any)
        let code = ErrorCode.of(response.errorCode)
        if code == .none { return nil }
        let error = ClientError.broker(code, response.errorMessage)
        guard code.isRetriable || code == .duplicateVoter else { throw Failure.failed("broker \(id): \(error)") }
        return error
    }
}

struct ClusterRemoveVoter: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove-voter", abstract: "Remove a broker or a controller from the quorum's voters.",
        discussion: """
            A running broker continues as an observer. Remove a voter that is permanently gone, because it \
            still counts toward the size of the majority. In the automatic balancer modes, a running broker can get \
            the vote back if that spreads the voters over more racks; cordon it to prevent that.

            Examples:
              needletail cluster remove-voter 2
              needletail cluster remove-voter 2 --directory-id O1yZyXQqRHu1cWrCvCMsJQ
            """)

    @Argument(help: "The broker's node.id.") var id: Int32
    @Option(help: ArgumentHelp("The voter's directory.id. (default: the one that the quorum recorded)", valueName: "id"))
    var directoryId: String?
    @OptionGroup var connection: QuorumConnectionOptions

    func run() throws {
        let session = try AdminSession(connection)
        guard let directory = try directoryId.map(parseDirectory) ?? QuorumView(session).partition.voter(id)?.replicaDirectoryId else {
            throw Failure.failed("broker \(id) is not a voter; run 'needletail cluster quorum' to list the voters")
        }
        try session.removeVoter(id, directory: directory, timeoutMs: connection.requestTimeout)
        print("broker \(id) is no longer a voter")
    }
}

extension AdminSession {
    /// Retries during an election or another voter change.
    /// - Parameter mayBeGone: whether the vote may have been removed already.
    func removeVoter(_ id: Int32, directory: UUID128, mayBeGone: Bool = false, timeoutMs: Int64) throws {
        let limit = now().adding(milliseconds: timeoutMs)
        // `call` retries too, so even the first response can follow a request that took effect.
        var mayHaveApplied = try !mayBeGone && QuorumView(self).partition.voter(id)?.replicaDirectoryId == directory
        while true {
            let response = try call(AdminRequests.removeVoter(id, directory: directory), to: .any)
            let code = ErrorCode.of(response.errorCode)
            if code == .none || code == .voterNotFound && mayBeGone { return }
            // The broker that describes the quorum can learn of the removal late.
            guard code.isRetriable || code == .voterNotFound && mayHaveApplied, now() < limit else {
                throw Failure.failed("broker \(id): cannot remove its vote: \(brokerProblem(code, response.errorMessage))")
            }
            try pause()
            // A leader that removes itself steps down, and its response may be lost.
            if try QuorumView(self).partition.voter(id) == nil { return }
            mayHaveApplied = true
        }
    }
}

private func parseDirectory(_ text: String) throws -> UUID128 {
    guard let id = UUID128(text) else {
        throw Failure.failed("'\(text)' is not a directory id; use the 22-character directory.id from meta.properties")
    }
    return id
}
