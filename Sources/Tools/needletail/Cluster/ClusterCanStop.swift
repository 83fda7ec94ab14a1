import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import JSONValues
import PlacementAdmin
import Vocabulary

struct ClusterCanStop: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "can-stop", abstract: "Check whether nodes can stop without an outage.",
        discussion: """
            Exits with 0 if the quorum would keep a majority and every partition its min.insync.replicas, and otherwise \
            with 1. It reserves nothing, unlike 'cluster maintenance start'. It needs describe on the cluster, and \
            describe and describe-configs on all topics.

            Examples:
              needletail cluster can-stop 2
              needletail cluster can-stop 1 4 --wait --timeout 10m
              needletail cluster can-stop --each --remove-from 5
            """)

    @Argument(help: "The ids of the nodes that would stop together.") var ids: [Int32] = []
    @Flag(name: .customLong("each"), help: "Check every node on its own, as for a rolling restart.")
    var checksEach: Bool = false
    @Flag(help: "Check the node that $KAFKA_NODE_ID names.") var env: Bool = false
    @Option(
        help: ArgumentHelp(
            "Also require that nodes with this id or a higher one have no replicas and no vote.",
            valueName: "id"))
    var removeFrom: Int32?
    @Flag(
        help:
            "Accept outages that a healthy cluster would have too, such as that of a topic with one replica.")
    var acceptUnavoidable: Bool = false
    @Flag(help: "Wait until the nodes can stop.") var wait: Bool = false
    @Option(help: ArgumentHelp("With --wait, give up after this time.", valueName: "time")) var timeout:
        TimeSpan?
    @Flag(help: "Print JSON.") var json: Bool = false
    @OptionGroup var connection: ConnectionOptions

    private var stopping: Set<Int32> {
        env ? environmentValue("KAFKA_NODE_ID").flatMap { Int32($0) }.map { [$0] } ?? [] : Set(ids)
    }

    func validate() throws {
        guard [!ids.isEmpty, checksEach, env].count(where: { $0 }) == 1 else {
            throw ValidationError("Pass either node ids, --each or --env.")
        }
        if env, stopping.isEmpty { throw ValidationError("--env needs a node id in KAFKA_NODE_ID.") }
        if timeout != nil, !wait { throw ValidationError("--timeout needs --wait.") }
    }

    func run() throws {
        let session = try AdminSession(connection)
        let found: [StopCheck.Finding]
        do { found = try wait ? lastObstacles(session) : obstacles(session) } catch let denied
            as StatusSurvey.Denied
        {
            throw Failure.failed(brokerProblem(denied.code, nil, needs: "describe on the cluster"))
        } catch is AdminSession.Interrupted {
            throw ExitCode(130)
        }
        if json {
            print(StopCheck.json(of: found))
        } else if found.isEmpty {
            print("\(checksEach ? "each node" : StopCheck.named(stopping)) can stop")
            if acceptUnavoidable { warnOfAcceptedOutages(session) }
        } else {
            Self.printObstacles(found)
        }
        if !found.isEmpty { throw ExitCode.failure }
    }

    static func printObstacles(_ obstacles: [StopCheck.Finding]) {
        for obstacle in obstacles {
            print("obstacle    \(obstacle.message)")
            print("  remedy    \(obstacle.remedy)")
        }
    }

    /// Outlasts an outage of the bootstrap broker, which may be the one that is restarting.
    private func lastObstacles(_ session: AdminSession) throws -> [StopCheck.Finding] {
        let deadline =
            timeout.map { session.currentTime.adding(milliseconds: $0.milliseconds) } ?? .distantFuture
        session.outageTimeoutMs = min(connection.requestTimeout, 5000)
        var shown: [String] = []
        while true {
            var reasons: [String] = []
            do {
                let found = try obstacles(session)
                if found.isEmpty || session.currentTime >= deadline { return found }
                reasons = found.map { "\($0.message) \($0.remedy)" }
            } catch let error as ClientError where error.isRetriable {
                reasons = ["no response from the cluster: \(error)"]
                if session.currentTime >= deadline { throw Failure.unavailable(reasons[0]) }
            }
            for reason in reasons where !shown.contains(reason) { complain("waiting: \(reason)") }
            shown = reasons
            let next = min(deadline, session.currentTime.adding(milliseconds: 1000))
            while session.currentTime < next { try session.pause() }
            try session.prepareRetry()
        }
    }

    private func warnOfAcceptedOutages(_ session: AdminSession) {
        for outage in (try? obstacles(session, isStrict: true)) ?? [] {
            complain("warning: \(outage.message)")
        }
    }

    private func obstacles(_ session: AdminSession, isStrict: Bool = false) throws -> [StopCheck.Finding] {
        let survey = try StopSurvey(session, acceptsUnavoidable: acceptUnavoidable && !isStrict)
        let check = survey.check
        if let id = check.unknownNode(among: stopping) {
            throw Failure.failed("the cluster has no node \(id); it has \(StopCheck.named(check.nodes))")
        }
        let nodes = check.nodes.sorted()
        var found = survey.obstacles(
            toStopping: checksEach && !nodes.isEmpty ? nodes.map { [$0] } : [stopping])
        if let removeFrom { found += nodes.filter { $0 >= removeFrom }.flatMap(check.obstacles(toRemoving:)) }
        return found
    }
}
