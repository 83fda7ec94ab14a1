import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Messages
import Vocabulary

/// `needletail cluster`: the brokers, the quorum that leads them, and changing that quorum.
struct ClusterCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cluster",
        abstract: "Inspect the cluster, move replicas and manage the quorum.",
        discussion: """
            Examples:
              needletail cluster status
              needletail cluster brokers --fenced
              needletail cluster quorum
              needletail cluster add-voter 4 --directory-id O1yZyXQqRHu1cWrCvCMsJQ --endpoint broker4:9093
              needletail cluster remove-voter 2
              needletail cluster transfer-leadership --to 3
              needletail cluster snapshot
              needletail cluster drain 2
              needletail cluster rebalance --dry-run
              needletail cluster upgrade --finalize
              needletail cluster recover broker.properties
            """,
        subcommands: [
            ClusterStatus.self, ClusterBrokers.self, ClusterQuorum.self, ClusterAddVoter.self,
            ClusterRemoveVoter.self, ClusterTransferLeadership.self, ClusterSnapshot.self,
            ClusterCordon.self, ClusterDrain.self, ClusterRebalance.self, ClusterUnregister.self,
            ClusterUpgrade.self, ClusterRecover.self, ClusterRestore.self, ClusterResetBucket.self,
        ])
}

/// A description of the quorum, as its leader gave it.
struct QuorumView {
    let partition: DescribeQuorumResponse.PartitionData
    let nodes: [DescribeQuorumResponse.Node]

    static let noLeader = "the quorum has no leader. \(ClusterDiagnosis.noQuorumRemedy)"

    init(_ session: AdminSession) throws {
        guard let view = try QuorumView(session, withinMs: 6000) else { throw Failure.failed(Self.noLeader) }
        self = view
    }

    /// Retries across an election. Nil when no leader responds in time.
    init?(_ session: AdminSession, withinMs: Int64) throws {
        if session.view.brokers.isEmpty { try session.refresh() }
        let limit = now().adding(milliseconds: withinMs)
        while now() < limit {
            let result = try session.callEach(AdminRequests.describeQuorum(), to: [.any], withinMs: (limit - now()) / 1_000_000)[0]
            if case .failure(.timedOut) = result { break }
            if case .failure(let error) = result, error.isRetriable {
                try session.prepareRetry()
                continue
            }
            let response = try result.get()
            if !ErrorCode.of(response.errorCode).isRetriable {
                try self.init(response)
                return
            }
            try session.pause()
        }
        return nil
    }

    private init(_ response: DescribeQuorumResponse) throws {
        let code = ErrorCode.of(response.errorCode)
        guard code == .none else { throw Failure.failed("\(brokerProblem(code, response.errorMessage))") }
        guard let partition = response.topics.first?.partitions.first else {
            throw Failure.failed("the DescribeQuorum response contains no partition")
        }
        let inner = ErrorCode.of(partition.errorCode)
        guard inner == .none else { throw Failure.failed("\(brokerProblem(inner, partition.errorMessage))") }
        self.partition = partition
        nodes = response.nodes
    }

    /// Where a voter listens for the others; nil for observers, and for one that is alone and listens nowhere.
    func endpoint(of id: Int32) -> String? {
        let listener = nodes.first { $0.nodeId == id }?.listeners.first { $0.port > 0 }
        return listener.map { Endpoint(host: $0.host, port: Int32($0.port)).description }
    }
}
