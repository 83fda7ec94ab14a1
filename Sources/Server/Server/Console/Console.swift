import BrokerCore
import BrokerRuntime
import CLinux
import Glibc
import HTTPServing
import Host
import Metadata
import Partitions
import Platform
import Ports
import Synchronization
import Telemetry
import Vocabulary

/// What HTTP answers.
enum Console {
    static func routes(
        _ features: Features, _ reactor: Reactor, _ limits: ConnectionLimits, _ state: NodeState, access: HTTPAccess
    ) -> HTTPServer.Respond {
        { [broker = features.broker] request, answer in
            switch access.decide(request) {
            case .refused(let refusal): return answer(refusal)
            case .allowed(let principal) where request.isPost:
                return wish(request, broker, reactor) { result in
                    if let result { access.logChange(request, by: principal, status: result.status) }
                    answer(result)
                }
            case .allowed: break
            }
            switch request.path {
            case "/metrics": answer(metrics(features, reactor, limits, state))
            case "/health": answer(health(broker, state, showsCluster: access.mayDescribe(request)))
            case "/ready": answer(readiness(broker, reactor, state).response)
            default: answer(nil)
            }
        }
    }

    private static func readiness(_ broker: Broker, _ reactor: Reactor, _ state: NodeState) -> ReadinessReport {
        ReadinessReport(broker, phase: state.phase, loopsRanAt: reactor.metadataLoopsRanAt, now: SystemClock.instant())
    }

    static func hasWritableDirectory(_ broker: Broker) -> Bool {
        broker.disks.dropFirst(broker.config.hasMetadataOnlyDirectory ? 1 : 0).contains { $0.standing == .open || $0.standing == .throttled }
    }

    static func metrics(
        _ features: Features, _ reactor: Reactor, _ limits: ConnectionLimits, _ state: NodeState
    ) -> HTTPServer.Answer {
        let scrape = Scrape(
            isReady: readiness(features.broker, reactor, state).isReady, connections: limits.count, requestBytes: reactor.requestBytes,
            uptimeNanoseconds: SystemClock.instant() - state.started, transport: reactor.transportNumbers)
        return HTTPServer.Answer(status: 200, contentType: MetricsPage.contentType, body: scrape.page(of: features).text)
    }

    /// 200 while the broker answers and some log directory can be written, else 503; why, in JSON. A broker without a quorum serves its
    /// partitions all the same: its `controller_id` is -1 then.
    static func health(_ broker: Broker, _ state: NodeState, showsCluster: Bool) -> HTTPServer.Answer {
        let phase = state.phase
        let hasDisk = hasWritableDirectory(broker)
        let status = phase != .ready ? "\(phase)" : !hasDisk ? "no log directory can be written" : "ok"
        let directories = broker.disks
            .map { "{\"dir\":\(Escape.json($0.disk.name)),\"standing\":\"\($0.standing)\"}" }.joined(
                separator: ",")
        let health = broker.metrics.control.health
        let details =
            ",\"cluster_id\":\(Escape.json(broker.clusterID)),"
            + "\"controller_id\":\(broker.topology.current().controller),\"partitions_without_leader\":\(health.leaderless),"
            + "\"partitions_under_replicated\":\(health.underReplicated),\"log_dirs\":[\(directories)]"
        let body = "{\"status\":\(Escape.json(status)),\"node_id\":\(broker.config.nodeID)\(showsCluster ? details : "")}\n"
        return HTTPServer.Answer(
            status: phase == .ready && hasDisk ? 200 : 503, contentType: "application/json", body: body)
    }

    /// What an operator wants of the quorum; answered when it is done, or refused.
    static func wish(
        _ request: HTTPServer.Request, _ broker: Broker, _ reactor: Reactor,
        _ answer: @escaping @Sendable (HTTPServer.Answer?) -> Void
    ) {
        let wish: QuorumAdmin
        switch request.path {
        case "/quorum/snapshot": wish = .snapshot
        case "/quorum/transfer-leadership":
            if request.query.isEmpty {
                wish = .transferLeadership(to: nil)
            } else {
                guard request.query.hasPrefix("to="), let id = Int32(request.query.dropFirst(3)) else {
                    return answer(.text(400, "Invalid query. Use ?to=NODE_ID, or omit it to let the leader choose a voter."))
                }
                wish = .transferLeadership(to: BrokerID(id))
            }
        default: return answer(nil)
        }
        let message = broker.admin.ask(wish) { outcome in
            switch outcome {
            case .success(let text): answer(.text(200, text))
            case .failure(let refusal): answer(.text(409, refusal.message))
            }
        }
        reactor.post(message)
    }

    static func openDescriptors() -> Int {
        guard let stream = opendir("/proc/self/fd") else { return 0 }
        defer { closedir(stream) }
        var count = -3  // The directory itself, `.` and `..`.
        while readdir(stream) != nil { count += 1 }
        return max(0, count)
    }

    /// The second number of `/proc/self/statm`, in pages.
    static func residentBytes() -> Int {
        guard let text = try? OAuthEndpoint.read(file: "/proc/self/statm") else { return 0 }
        let fields = text.split(separator: UInt8(ascii: " "))
        guard fields.count > 1, let pages = Int(String(decoding: fields[1], as: UTF8.self)) else { return 0 }
        return pages * sysconf(Int32(_SC_PAGESIZE))
    }
}
