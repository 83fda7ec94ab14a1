import BrokerRuntime
import Consensus
import Messages
import Peers
import Quorum
import Requests
import Vocabulary

/// RemoveRaftVoter (81). Source: KIP-853.
struct RemoveRaftVoterHandler: AnyBrokerHandler {
    let quorum: QuorumMember

    static func accesses(of request: RemoveRaftVoterRequest, version: Int16) -> [Access] {
        [Access(.alter, .cluster)]
    }

    func handle(_ request: RemoveRaftVoterRequest, _ reply: Reply<RemoveRaftVoterResponse>) {
        func respond(_ result: QuorumReply) {
            var response = RemoveRaftVoterResponse()
            if case .refused(let code, let message) = result {
                (response.errorCode, response.errorMessage) = (code.rawValue, message)
            }
            reply.send(response)
        }
        if let rejection = quorum.rejection(ofClusterID: request.clusterId) { return respond(rejection) }
        quorum.ask(
            .removeVoter(ReplicaKey(id: BrokerID(request.voterId), directory: request.voterDirectoryId)),
            completion: respond)
    }
}

extension RemoveRaftVoterHandler: AuditedHandler {
    static func changes(
        _ request: RemoveRaftVoterRequest, _ response: RemoveRaftVoterResponse, version: Int16
    ) -> [AdminChange] {
        [AdminChange(Access(.alter, .cluster), "remove voter \(request.voterId)", error: response.errorCode)]
    }
}

extension RemoveRaftVoterResponse: ErrorCodeResponse {}
