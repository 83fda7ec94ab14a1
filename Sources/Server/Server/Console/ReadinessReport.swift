import BrokerRuntime
import HTTPServing
import Partitions
import Vocabulary

/// The response to `/ready`, computed from the broker's state at the time of the request.
struct ReadinessReport {
    private let nodeID: BrokerID
    private var reasons: [(code: String, message: String)] = []

    /// Idle loops run once a second, and a broker may be fenced after three.
    private static let stallMs: Int64 = 2500

    /// - Parameter loopsRanAt: what the control and quorum loops publish is no newer than this.
    init(_ broker: Broker, phase: NodeState.Phase, loopsRanAt: Instant, now: Instant) {
        nodeID = broker.config.nodeID
        // Read before the image, which may be outdated for as long as these say so.
        let (hasQuorum, isCatchingUp) = (broker.quorum.hasQuorum, broker.quorum.isCatchingUp)
        switch phase {
        case .stopping:
            add("stopping", "The broker is shutting down.")
            return
        case .starting: add("starting", "The broker is starting.")
        case .ready:
            if now > min(loopsRanAt, broker.health.loopsRanAt ?? now).adding(milliseconds: Self.stallMs) {
                add(
                    "stalled",
                    "An event loop is stalled; check the disks and the CPU load.")
            }
            checkReplicas(of: broker, now: now)
        }
        if !hasQuorum {
            add("no_quorum", "No quorum leader responds. The broker's log names the voters it cannot reach.")
        } else if isCatchingUp {
            add("metadata_catching_up", "The metadata log is catching up with the quorum leader.")
        } else if broker.health.redirectsClients
            || broker.health.metadataAgeMs(at: now) >= broker.health.timeoutMs
        {
            add(
                "stale_metadata",
                "The broker does not apply the metadata log; check its disk and its network.")
        }
    }

    var isReady: Bool { reasons.isEmpty }

    var response: HTTPServer.Answer {
        let list = reasons.map { "{\"code\":\"\($0.code)\",\"message\":\(Escape.json($0.message))}" }
        return HTTPServer.Answer(
            status: isReady ? 200 : 503, contentType: "application/json",
            body:
                "{\"ready\":\(isReady),\"node_id\":\(nodeID),\"reasons\":[\(list.joined(separator: ","))]}\n")
    }

    private mutating func checkReplicas(of broker: Broker, now: Instant) {
        if !Console.hasWritableDirectory(broker) {
            add("no_writable_log_dir", "Every log directory is full or offline.")
        }
        switch broker.readiness.update(broker.topology.current().image, now: now) {
        case .ready: break
        case .fenced: add("fenced", "The controller has fenced this broker.")
        case .outOfSync(let count):
            add(
                "replicas_out_of_sync",
                "The broker has not yet rejoined the ISR of \(count) of its partitions.")
        }
    }

    private mutating func add(_ code: String, _ message: String) { reasons.append((code, message)) }
}
