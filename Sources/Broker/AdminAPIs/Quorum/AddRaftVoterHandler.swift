import BrokerRuntime
import Consensus
import Messages
import Peers
import Quorum
import Requests
import Vocabulary

/// AddRaftVoter (80). Source: KIP-853.
struct AddRaftVoterHandler: AnyBrokerHandler {
    let quorum: QuorumMember

    static func accesses(of request: AddRaftVoterRequest, version: Int16) -> [Access] {
        [Access(.alter, .cluster)]
    }

    func handle(_ request: AddRaftVoterRequest, _ reply: Reply<AddRaftVoterResponse>) {
        func respond(_ result: QuorumReply) {
            var response = AddRaftVoterResponse()
            if case .refused(let code, let message) = result {
                (response.errorCode, response.errorMessage) = (code.rawValue, message)
            }
            reply.send(response)
        }
        if let rejection = quorum.rejection(ofClusterID: request.clusterId) { return respond(rejection) }
        guard let listener = request.listeners.first, request.voterId >= 0 else {
            return respond(.refused(.invalidRequest, "A voter needs an id and a listener."))
        }
        let key = ReplicaKey(id: BrokerID(request.voterId), directory: request.voterDirectoryId)
        quorum.ask(.addVoter(Voter(key: key, host: listener.host, port: listener.port)), completion: respond)
    }
}

extension AddRaftVoterHandler: AuditedHandler {
    static func changes(
        _ request: AddRaftVoterRequest, _ response: AddRaftVoterResponse, version: Int16
    ) -> [AdminChange] {
        [AdminChange(Access(.alter, .cluster), "add voter \(request.voterId)", error: response.errorCode)]
    }
}

extension AddRaftVoterResponse: ErrorCodeResponse {}
