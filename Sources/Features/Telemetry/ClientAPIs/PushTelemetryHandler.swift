import BrokerRuntime
import Messages
import Requests
import Telemetry
import Vocabulary

/// PushTelemetry (72): keeps a client's metrics for `/metrics`. Source: KIP-714.
final class PushTelemetryHandler: AnyBrokerHandler {
    private let loop: LoopEnvironment
    private let sessions: TelemetrySessions
    private var rejectionLine: RepeatedLine = RepeatedLine()
    private var dropLine: RepeatedLine = RepeatedLine()

    init(loop: LoopEnvironment, sessions: TelemetrySessions) {
        self.loop = loop
        self.sessions = sessions
    }

    static func accesses(of request: PushTelemetryRequest, version: Int16) -> [Access] { [] }

    func handle(_ request: PushTelemetryRequest, _ reply: Reply<PushTelemetryResponse>) {
        let id = request.clientInstanceId
        guard id != .zero, id != .metadataTopic,
            let (session, connection) = sessions.session(of: id, reply.context)
        else { return reply.fail(.invalidRequest) }
        let error = session.instance.accept(request, bytesMax: sessions.bytesMax, at: loop.now)
        guard error == .none else { return reject(reply, error) }
        if session.instance.requested.prefixes.isEmpty { return reply.send(PushTelemetryResponse()) }
        let work = Decoding(request, session.instance.requested, bytesMax: sessions.bytesMax)
        loop.work.run(work, for: connection) { [unowned self] in
            switch work.result {
            case .success(let pushed):
                warn(about: session.store(pushed), reply.context)
                reply.send(PushTelemetryResponse())
            case .failure(.tooLarge): reject(reply, .telemetryTooLarge)
            case .failure(.malformed): reject(reply, .invalidRecord)
            }
        }
    }

    private func reject(_ reply: Reply<PushTelemetryResponse>, _ error: ErrorCode) {
        if error == .telemetryTooLarge || error == .invalidRecord,
            let count = rejectionLine.occurred(at: loop.now)
        {
            loop.turn.log(
                .warning, "Rejected client telemetry that is malformed or exceeds telemetry.max.bytes.",
                Self.sender(reply.context) + [("error", error.name), ("pushes", "\(count)")])
        }
        reply.fail(error)
    }

    private func warn(about dropped: [DropReason: Int], _ context: RequestContext) {
        guard !dropped.isEmpty, let count = dropLine.occurred(at: loop.now) else { return }
        let reasons = dropped.keys.map(\.rawValue).sorted().joined(separator: ",")
        loop.turn.log(
            .warning,
            "Dropped series of client telemetry; at a limit, subscribe to fewer metrics or clients.",
            Self.sender(context) + [("reasons", reasons), ("pushes", "\(count)")])
    }

    private static func sender(_ context: RequestContext) -> [(key: String, value: String)] {
        [
            ("client.id", ClientList.shortened(context.clientID ?? "")),
            ("principal", context.origin.principal.name.text), ("peer", context.origin.address),
        ]
    }
}

/// One thread has it at a time.
private final class Decoding: Work, @unchecked Sendable {
    private let push: PushTelemetryRequest
    private let requested: RequestedMetrics
    private let bytesMax: Int
    private(set) var result: Result<PushedMetrics, PushError> = .failure(.malformed)

    init(_ push: PushTelemetryRequest, _ requested: RequestedMetrics, bytesMax: Int) {
        (self.push, self.requested, self.bytesMax) = (push, requested, bytesMax)
    }

    func step() -> Bool {
        result = Result { () throws(PushError) in
            try PushedMetrics(push, requested: requested, bytesMax: bytesMax)
        }
        return false
    }
}

extension PushTelemetryResponse: ErrorCodeResponse {}
