import Admin
import BrokerRuntime
import CVersion
import ClientRuntime
package import HTTPServing
import JSONValues
import SchemaClient
package import Server
import Vocabulary

/// The console and its API. The HTTP thread authenticates a request, and a pool handles it.
package final class WebConsole: Sendable {
    private let host: ConsoleHost
    private let connections: ConnectionPool
    private let index: ClusterIndex = ClusterIndex()
    /// Together fewer than the HTTP server's connections, which leaves some for `/health` and `/metrics`.
    private let requests: HandlerPool
    private let tails: HandlerPool = HandlerPool("http-tail", threadsMax: 16, queuedMax: 0)
    private let reads: Slots = Slots(4, of: "reads of records")

    private init(_ host: ConsoleHost) {
        (self.host, connections) = (host, ConnectionPool(host))
        requests = HandlerPool("http-api", threadsMax: 40, queuedMax: (host.connectionsMax - 64) * 3 / 4)
    }

    package static func routes(for host: ConsoleHost) -> HTTPServer.Respond {
        let console = WebConsole(host)
        return { request, respond in
            if let refusal = host.originGuard.refusal(of: request, isPage: !request.isForAPI) {
                return respond(refusal)
            }
            guard request.isForAPI else { return respond(ConsoleFiles.response(to: request)) }
            console.start(request) { response in
                var response = response
                response.headers.append(("cache-control", "no-store"))
                respond(response)
            }
        }
    }

    private func start(
        _ request: HTTPServer.Request, _ respond: @escaping @Sendable (HTTPServer.Answer) -> Void
    ) {
        do {
            let operation = try APIDocument.shared.operation(method: request.method, path: request.path)
            let caller = try admit(request, to: operation)
            let (pool, subject) =
                operation.id == "tailRecords" ? (tails, "16 tails") : (requests, "too many API requests")
            pool.submit(byteCount: request.body.count) { [self] isAdmitted in
                guard isAdmitted else {
                    return respond(
                        APIError(
                            503, "TOO_MANY_REQUESTS",
                            "This broker already serves \(subject). Retry, or use another broker."
                        ).response)
                }
                do { try run(operation, request, caller, respond) } catch {
                    respond(Self.response(to: error))
                }
            }
        } catch {
            respond(Self.response(to: error))
        }
    }

    private func admit(_ request: HTTPServer.Request, to operation: APIDocument.Operation) throws
        -> APIAccess.Caller
    {
        let caller = try host.access.admit(request, to: operation.access)
        if case .anyone = operation.access {
            let limit = HTTPRequestLimits.anonymousBodyBytesMax
            guard request.body.count <= limit else {
                throw APIError(
                    413, "BODY_TOO_LARGE", "The body of this request may have at most \(limit) bytes.")
            }
            return operation.id == "getSession" ? try host.access.identify(request) : caller
        }
        if host.broker.config.isControllerOnly {
            throw APIError(
                404, "CONTROLLER_NODE", "This node is only a controller. Use a broker's HTTP port.")
        }
        guard host.isServing() else {
            throw APIError(503, "NOT_READY", "The broker is starting or stopping. GET /ready has the reason.")
        }
        return caller
    }

    private func run(
        _ operation: APIDocument.Operation, _ request: HTTPServer.Request, _ caller: APIAccess.Caller,
        _ respond: (HTTPServer.Answer) -> Void
    ) throws {
        let document = APIDocument.shared
        let parameters = try document.parameters(of: operation, path: request.path, query: request.query)
        var body = JSON.null
        if let schema = operation.bodySchema {
            body = try JSONCodec.parse(request.body)
            try schema.validate(body, at: "body")
        }
        let call = APICall(
            request: request, caller: caller, parameters: parameters, body: body, host: host,
            kafka: KafkaSession(caller, connections), index: index)
        guard operation.id == "tailRecords" else { return respond(try handle(operation.id, call)) }
        var tail = try RecordTail(call)
        let stream = HTTPBodyStream()
        var response = HTTPServer.Answer(status: 200, contentType: "text/event-stream", bytes: [])
        // Asks nginx not to buffer.
        (response.stream, response.headers) = (stream, [("x-accel-buffering", "no")])
        respond(response)
        tail.run(into: stream) { _ = try admit(request, to: operation) }
    }

    private func handle(_ operation: String, _ call: APICall) throws -> HTTPServer.Answer {
        switch operation {
        case "getDocument":
            HTTPServer.Answer(status: 200, contentType: "application/json", bytes: APIDocument.shared.bytes)
        case "getSession": .json(session(call))
        case "logIn": .json(try logIn(call), status: 201)
        case "logOut": logOut(call)
        case "getCluster": .json(try ClusterReport(call).json)
        case "canStop": .json(try StopEndpoint(call: call).json())
        case "listNodes": .json(try NodesEndpoint(call: call).nodes())
        case "listActions": .json(try NodesEndpoint(call: call).actions())
        case "getPlan": .json(try NodesEndpoint(call: call).plan())
        case "getTraffic": .json(try TrafficEndpoints(call: call).history())
        case "listClients": .json(try ConnectedClients(call: call).json())
        case "listTopicClients": .json(try TrafficEndpoints(call: call).clients())
        case "listBrokerConfigs":
            .json(try ConfigEndpoints(call: call).list(ofBroker: try BrokerEndpoints(call).id))
        case "drainBroker": .json(try BrokerEndpoints(call).drain())
        case "cordonBroker", "uncordonBroker": try BrokerEndpoints(call).cordon(operation == "cordonBroker")
        case "listReassignments": .json(try ReassignmentList(call: call).json())
        case "listTopics": .json(try TopicViews(call: call).list())
        case "getTopic": .json(try TopicViews(call: call).describe())
        case "listPartitions": .json(try TopicViews(call: call).partitions())
        case "listTopicConfigs": .json(try ConfigEndpoints(call: call).listOfTopic())
        case "createTopic": .json(try TopicChanges(call: call).create(), status: 201)
        case "alterTopic": try TopicChanges(call: call).alter()
        case "deleteTopic": try TopicChanges(call: call).delete()
        case "readRecords": try reading { .json(try readRecords(call)) }
        case "produceRecords": try RecordProducer(call: call).produce()
        case "listGroups": .json(try GroupViews(call: call).list())
        case "getGroup": .json(try GroupViews(call: call).describe())
        case "listMembers": .json(try GroupViews(call: call).members())
        case "listGroupOffsets": .json(try GroupViews(call: call).offsets())
        case "deleteGroup": try GroupChanges(call: call).delete()
        case "commitOffsets": try GroupChanges(call: call).commit()
        case "previewReset": .json(try GroupChanges(call: call).previewReset())
        case "listQueues": .json(try QueueViews(call: call).list())
        case "getQueue": .json(try QueueViews(call: call).describe())
        case "listQueuePartitions": .json(try QueueViews(call: call).partitions())
        case "previewQueueReset": .json(try QueueReset(call).preview())
        case "resetQueue": .json(try QueueReset(call).apply())
        case "listDeadLetters": try reading { .json(try TaskEndpoints(call).listLetters()) }
        case "listTasks": try reading { .json(try TaskEndpoints(call).list()) }
        case "cancelTasks": try reading { try TaskEndpoints(call).cancel() }
        case "redriveQueue": try reading { try TaskEndpoints(call).redrive() }
        case "listSubjects": .json(try SubjectViews(call).list())
        case "listSchemaVersions": .json(try SubjectViews(call).versions())
        case "getSchema": .json(try SubjectViews(call).describe())
        case "diffSchemas": try reading { .json(try SubjectViews(call).diff()) }
        case "listTransactions": .json(try TransactionList(call: call).json())
        case "getZnode": .json(try ZnodeViews(call).describe())
        case "listZnodeChildren": .json(try ZnodeViews(call).children())
        case "listUsers": .json(try UserEndpoints(call: call).list())
        case "createUser": .json(try UserEndpoints(call: call).create(), status: 201)
        case "changePassword": .json(try UserEndpoints(call: call).changePassword())
        case "deleteUser": try UserEndpoints(call: call).delete()
        case "listAcls": .json(try ACLEndpoints(call: call).list())
        case "createAcl": .json(try ACLEndpoints(call: call).create(), status: 201)
        case "deleteAcl": try ACLEndpoints(call: call).delete()
        case "listQuotas": .json(try QuotaEndpoints(call: call).list())
        case "alterQuotas": try QuotaEndpoints(call: call).alter()
        default: invariantFailed("the operation \(operation) has no handler")
        }
    }

    private func reading(_ body: () throws -> HTTPServer.Answer) throws -> HTTPServer.Answer {
        try reads.take(waitingMs: 10_000)
        defer { reads.release() }
        return try body()
    }

    private func readRecords(_ call: APICall) throws -> JSON {
        var browser = try RecordBrowser(call)
        return try browser.read()
    }

    private func session(_ call: APICall) -> JSON {
        [
            "principal": .of(call.caller.principal?.name.text),
            "loginRequired": .bool(call.caller.needsLogin),
            "restricted": .bool(call.caller.isRestricted),
            "methods": .array(host.access.loginMethods.map(JSON.string)),
            "nodeId": .of(host.broker.config.nodeID.value),
            "isController": .bool(host.broker.config.isControllerOnly),
            "version": .string(String(cString: nt_release_number())),
        ]
    }

    private func logIn(_ call: APICall) throws -> JSON {
        let user = call.body["username"]?.string ?? ""
        let session = try host.access.logIn(
            user: user, password: call.body["password"]?.string ?? "", call.request)
        return [
            "token": .string(session.token), "principal": .string("User:" + user),
            "expiresAt": .int(session.expiresAt),
        ]
    }

    private func logOut(_ call: APICall) -> HTTPServer.Answer {
        host.access.logOut(call.request)
        return .done
    }

    static func response(to error: any Error) -> HTTPServer.Answer {
        (error as? APIError)?.response ?? (error as? APIAccess.Refusal)?.response
            ?? (error as? ResourceError).map { APIError($0.code, $0.message, about: $0.resource).response }
            ?? (error as? RegistryFailure).map { APIError($0).response }
            ?? .error(500, "INTERNAL_ERROR", "\(error)")
    }
}
