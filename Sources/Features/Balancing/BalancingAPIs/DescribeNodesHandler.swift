import BalancePlanner
import Balancing
import BrokerRuntime
import Messages
import Metadata
import Replicas
import Requests
import Vocabulary

/// DescribeNodes (9014): each node's state, the recent automatic actions, and perhaps the balancer's plan.
final class DescribeNodesHandler: AnyBrokerHandler {
    typealias Request = DescribeNodesRequest

    private static let freshMs: Int64 = 1000

    private let loop: ControlEnvironment
    private let surveyor: Surveyor
    private var lastPlan: (response: Response, offset: Offset, end: Instant, durationMs: Int64)?

    init(loop: ControlEnvironment, surveyor: Surveyor) { (self.loop, self.surveyor) = (loop, surveyor) }

    static func accesses(of request: Request, version: Int16) -> [Access] { [Access(.describe, .cluster)] }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let nodes = Response(surveyor.policy, voters: loop.broker.quorum.voters.compactMap(\.id))
        let redactor: TopicRedactor = loop.permissions(for: reply.context).redactor(for: loop.image)
        guard request.includePlan else { return reply.send(nodes.redacted(by: redactor)) }
        let respond: (Response) -> Void = { plan in
            var response = nodes
            response.addPlan(of: plan)
            reply.send(response.redacted(by: redactor))
        }
        if let freshPlan { return respond(freshPlan) }
        if surveyor.isOverloaded { return reply.fail(.coordinatorLoadInProgress) }
        let (start, offset) = (loop.now, loop.imageOffset)
        surveyor.survey { model, policy in
            var plan = Response()
            plan.addPlan(for: model, policy)
            return plan
        } completion: { [unowned self] in
            lastPlan = ($0, offset, loop.now, loop.now.milliseconds(since: start))
            respond($0)
        }
    }

    /// A console asks every few seconds, which must not keep a large cluster planning.
    private var freshPlan: Response? {
        guard let (response, offset, end, durationMs) = lastPlan else { return nil }
        let ageMs: Int64 = loop.now.milliseconds(since: end)
        let isFresh: Bool =
            offset == loop.imageOffset && ageMs < Self.freshMs
            || durationMs > Self.freshMs && ageMs < 5 * durationMs
        return isFresh ? response : nil
    }
}

extension DescribeNodesResponse: ErrorCodeResponse {}
