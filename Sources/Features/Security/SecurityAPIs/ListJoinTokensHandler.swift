import BrokerRuntime
import Messages
import Metadata
import Replicas
import Requests
import Vocabulary

/// ListJoinTokens (9017): the ids of the tokens, the first to expire first.
struct ListJoinTokensHandler: AnyBrokerHandler {
    let loop: ControlEnvironment

    static func accesses(of request: ListJoinTokensRequest, version: Int16) -> [Access] {
        [Access(.describe, .cluster)]
    }

    func handle(_ request: ListJoinTokensRequest, _ reply: Reply<ListJoinTokensResponse>) {
        let now: Timestamp = loop.turn.now.timestamp
        let tokens = loop.image.nodes.enrollment.tokens.values.filter {
            request.includesExpired || now < $0.expiry
        }
        reply.send(
            ListJoinTokensResponse(
                tokens: tokens.sorted { ($0.expiry, $0.id) < ($1.expiry, $1.id) }.map {
                    .init(tokenId: $0.id, expiryMs: $0.expiry.milliseconds)
                }))
    }
}

extension ListJoinTokensResponse: ErrorCodeResponse {}
