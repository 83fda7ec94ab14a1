import Admin
import Client
import ClientRuntime
import JSONValues
import Messages
import Vocabulary

/// What `needletail cluster nodes`, `actions` and `plan` show.
struct NodesEndpoint {
    let call: APICall

    func nodes() throws -> JSON { ["items": .array(try describe(includePlan: false).nodes.map(\.json))] }

    func actions() throws -> JSON { ["items": .array(try describe(includePlan: false).actions.map(\.json))] }

    func plan() throws -> JSON { try describe(includePlan: true).planJSON }

    private func describe(includePlan: Bool) throws -> DescribeNodesResponse {
        let response = try call.kafka.call(DescribeNodesRequest(includePlan: includePlan))
        guard response.errorCode == 0 else {
            throw APIError(ErrorCode.of(response.errorCode), about: "the cluster")
        }
        return response
    }
}
