import ArgumentParser
import Client
import Messages
import Vocabulary

struct ClusterAddVoter: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "add-voter", abstract: "Give a broker a vote in the quorum.",
        discussion: """
            The broker must run and have been formatted with --no-initial-voters. It gets its vote once it has caught up.
            Without --directory-id the one that it is registered with is taken.
            A voter whose disk was replaced regains its vote by itself, and does not need this command.

            Examples:
              needletail cluster add-voter 4 --endpoint broker4:9093
              needletail cluster add-voter 4 --endpoint broker4:9093 --directory-id O1yZyXQqRHu1cWrCvCMsJQ
            """)

    @Argument(help: "The broker's node.id.") var id: Int32
    @Option(help: ArgumentHelp("Where it listens for the other voters.", valueName: "host:port"))
    var endpoint: HostAndPort
    @Option(help: ArgumentHelp("The directory.id in its meta.properties.", valueName: "id"))
    var directoryId: String?
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let session = AdminSession(connection)
        var addition = VoterAddition(of: id, directory: try directoryId.map(parseDirectory))
        var quorum = try QuorumView(session).partition
        let before = quorum.voter(id)?.replicaDirectoryId
        let start = now()
        while true {
            var limitMs = connection.requestTimeout
            let obstacle: String
            switch addition.step(quorum) {
            case .done:
                if quorum.voter(id)?.replicaDirectoryId == before { throw Failure.failed("broker \(id) votes already") }
                return print("broker \(id) votes now")
            case .add(let directory):
                guard let error = try add(directory, session) else { return print("broker \(id) votes now") }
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

    /// - Returns: nil on success, or an error that a concurrent voter change or election can cause.
    private func add(_ directory: UUID128, _ session: AdminSession) throws -> ClientError? {
        let request = AdminRequests.addVoter(
            id, directory: directory, host: endpoint.host, port: endpoint.port, timeoutMs: Int32(clamping: connection.requestTimeout))
        let response = try asking { try session.call(request, to: .any) }
        let code = ErrorCode.of(response.errorCode)
        if code == .none { return nil }
        let error = ClientError.broker(code, response.errorMessage)
        guard code.isRetriable || code == .duplicateVoter else { throw Failure.failed("broker \(id): \(error)") }
        return error
    }
}

struct ClusterRemoveVoter: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove-voter", abstract: "Take a broker's vote away.",
        discussion: """
            The broker goes on as an observer while it runs. A voter that is gone for good should be removed, so that
            the others need one answer less.

            Examples:
              needletail cluster remove-voter 2
              needletail cluster remove-voter 2 --directory-id O1yZyXQqRHu1cWrCvCMsJQ
            """)

    @Argument(help: "The broker's node.id.") var id: Int32
    @Option(help: ArgumentHelp("The directory.id that votes for it, if it is not the one that the quorum knows.", valueName: "id"))
    var directoryId: String?
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let session = AdminSession(connection)
        let directory = try directoryId.map(parseDirectory) ?? voter(id, session)
        try session.removeVoter(id, directory: directory, timeoutMs: connection.requestTimeout)
        print("broker \(id) has no vote any more")
    }

    private func voter(_ id: Int32, _ session: AdminSession) throws -> UUID128 {
        guard let voter = try QuorumView(session).partition.currentVoters.first(where: { $0.replicaId == id }) else {
            throw Failure.failed("broker \(id) is no voter; 'needletail cluster quorum' shows those that are")
        }
        return voter.replicaDirectoryId
    }
}

extension AdminSession {
    /// Retries during an election or another voter change.
    /// - Parameter mayBeGone: whether the vote may have been removed already.
    func removeVoter(_ id: Int32, directory: UUID128, mayBeGone: Bool = false, timeoutMs: Int64) throws {
        let limit = now().adding(milliseconds: timeoutMs)
        while true {
            let response = try asking { try call(AdminRequests.removeVoter(id, directory: directory), to: .any) }
            let code = ErrorCode.of(response.errorCode)
            if code == .none || code == .voterNotFound && mayBeGone { return }
            guard code.isRetriable, now() < limit else {
                throw Failure.failed("broker \(id): cannot remove its vote: \(ClientError.broker(code, response.errorMessage))")
            }
            try pause()
            // A leader that removes itself steps down, and its response may be lost.
            if try QuorumView(self).partition.voter(id) == nil { return }
        }
    }
}

private func parseDirectory(_ text: String) throws -> UUID128 {
    guard let id = UUID128(text) else {
        throw Failure.failed("'\(text)' is no directory id; take the 22 characters of directory.id in meta.properties")
    }
    return id
}
