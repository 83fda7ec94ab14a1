import BrokerRuntime
import Messages
import Records
import Requests
import Telemetry
import Vocabulary

/// GetTelemetrySubscriptions (71): tells a client which metrics to push, and how often. Source: KIP-714.
struct GetTelemetrySubscriptionsHandler: AnyBrokerHandler {
    typealias Request = GetTelemetrySubscriptionsRequest

    let loop: LoopEnvironment
    let sessions: TelemetrySessions

    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let id = request.clientInstanceId == .zero ? UUID128(using: &loop.random) : request.clientInstanceId
        guard let (session, _) = sessions.session(of: id, reply.context) else {
            return reply.fail(.invalidRequest)
        }
        let error = session.instance.acceptSubscriptionRequest(at: loop.now)
        guard error == .none else { return reply.fail(error) }
        let requested = session.instance.requested
        var response = GetTelemetrySubscriptionsResponse(
            clientInstanceId: id, subscriptionId: requested.subscriptionID(for: id),
            acceptedCompressionTypes: [Codec.zstd, .lz4, .gzip, .snappy].map { Int8($0.rawValue) },
            pushIntervalMs: requested.intervalMs, telemetryMaxBytes: Int32(clamping: sessions.bytesMax),
            requestedMetrics: requested.prefixesForClient)
        // Prometheus' counters are cumulative.
        response.deltaTemporality = false
        reply.send(response)
    }
}

extension GetTelemetrySubscriptionsResponse: ErrorCodeResponse {}
