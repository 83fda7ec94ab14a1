package import BrokerRuntime
import Consensus
package import Messages
import Peers
package import Quorum
package import Requests
package import Vocabulary

/// RemoveRaftVoter (81). Source: KIP-853.
package final class RemoveRaftVoterHandler: AnyBrokerHandler {
    private let quorum: QuorumMember

    package init(quorum: QuorumMember) { self.quorum = quorum }

    package static func accesses(of request: RemoveRaftVoterRequest, version: Int16) -> [Access] {
        [Access(.alter, .cluster)]
    }

    package static func errorResponse(to request: RemoveRaftVoterRequest, _ error: ErrorCode, version: Int16)
        -> RemoveRaftVoterResponse
    {
        var response = RemoveRaftVoterResponse()
        response.errorCode = error.rawValue
        return response
    }

    package func handle(_ request: RemoveRaftVoterRequest, _ reply: Reply<RemoveRaftVoterResponse>) {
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
    package static func changes(
        _ request: RemoveRaftVoterRequest, _ response: RemoveRaftVoterResponse, version: Int16
    ) -> [AdminChange] {
        [AdminChange(Access(.alter, .cluster), "remove voter \(request.voterId)", error: response.errorCode)]
    }
}
