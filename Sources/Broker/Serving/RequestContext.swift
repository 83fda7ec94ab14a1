import Loops
import Partitions
import Vocabulary
import Wire

/// A request's head, and where its answer goes.
struct RequestContext {
    let connection: BrokerConnection
    let sequence: UInt64
    let apiKey: Int16
    let version: Int16
    let correlationID: Int32
    let clientID: String?
    let receivedAt: Instant

    init(
        connection: BrokerConnection, sequence: UInt64, apiKey: Int16, version: Int16, correlationID: Int32,
        clientID: String?, receivedAt: Instant
    ) {
        self.connection = connection
        self.sequence = sequence
        self.apiKey = apiKey
        self.version = version
        self.correlationID = correlationID
        self.clientID = clientID
        self.receivedAt = receivedAt
    }

    /// Of a request that comes back to its connection.
    init(connection: BrokerConnection, ticket: ReplyTicket) {
        self.init(
            connection: connection, sequence: ticket.sequence, apiKey: ticket.apiKey, version: ticket.apiVersion,
            correlationID: ticket.correlationID, clientID: nil, receivedAt: ticket.receivedAt)
    }

    func ticket(on loop: LoopID) -> ReplyTicket {
        ReplyTicket(
            loop: loop, connection: connection.id, sequence: sequence, correlationID: correlationID,
            apiKey: apiKey, apiVersion: version, receivedAt: receivedAt)
    }
}

extension DataLoop {
    /// Answers a request now.
    @inline(never) @_semantics("optimize.sil.specialize.generic.never")
    func reply(_ context: RequestContext, _ message: some Message) {
        let flexible = ServedAPIs.hasFlexibleResponseHeader(apiKey: context.apiKey, version: context.version)
        let size = 8 + (flexible ? 1 : 0) + message.size(version: context.version)
        guard size <= ReplyTicket.answerBytesMax else {
            return refuse(
                context.connection, "Closed a connection whose response would be too large.",
                [("api.key", String(context.apiKey)), ("answer.bytes", String(size))])
        }
        let room = context.connection.queue(for: context.sequence).reserve(size)
        ReplyTicket.writeFrame(
            message, room, apiKey: context.apiKey, version: context.version, correlationID: context.correlationID, flexible: flexible)
        replyWritten(context.connection, context.sequence, apiKey: context.apiKey, receivedAt: context.receivedAt)
    }

    /// Answers with a frame of `ReplyTicket.frame` that was made for another request: only the correlation ID differs.
    func reply(_ context: RequestContext, sameAs frame: [UInt8]) {
        guard !frame.isEmpty else { return refuseAnswer(to: context.connection, apiKey: context.apiKey) }
        let room = context.connection.queue(for: context.sequence).reserve(frame.count)
        frame.withUnsafeBytes { room.copyMemory(from: $0) }
        var at = 4  // Behind the length.
        writeInt32(context.correlationID, room, &at)
        replyWritten(context.connection, context.sequence, apiKey: context.apiKey, receivedAt: context.receivedAt)
    }

    /// Another loop's answer has come.
    func deliverReply(_ ticket: ReplyTicket, _ frame: [UInt8]) {
        count(ticket.apiKey, receivedAt: ticket.receivedAt)
        guard let connection = connection(ticket.connection) else { return }
        guard !frame.isEmpty else { return refuseAnswer(to: connection, apiKey: ticket.apiKey) }
        frame.withUnsafeBytes { connection.queue(for: ticket.sequence).append($0) }
        connection.replyWritten(ticket.sequence)
        markDirty(connection)
        noteAnswered(frame.count)
    }

    private func refuseAnswer(to connection: BrokerConnection, apiKey: Int16) {
        refuse(
            connection, "Closed a connection whose response would be too large.",
            [("api.key", String(apiKey)), ("answer.bytes.max", String(ReplyTicket.answerBytesMax))])
    }

    /// An answer is in its queue: counts it and lets it go.
    func replyWritten(
        _ connection: BrokerConnection, _ sequence: UInt64, apiKey: Int16, receivedAt: Instant
    ) {
        connection.replyWritten(sequence)
        markDirty(connection)
        count(apiKey, receivedAt: receivedAt)
    }

    /// Hands a request to another loop; its answer comes back as `DataMessage.reply`.
    @inline(never) @_semantics("optimize.sil.specialize.generic.never")
    func forward(
        _ message: some Message, _ context: RequestContext, timeoutMs: Int32? = nil, to loop: LoopID = .control
    ) {
        let deadline = timeoutMs.map { now.instant.adding(milliseconds: Int64(max(0, $0))) }
        let request = ControlRequest(
            message: message, ticket: context.ticket(on: id), listener: context.connection.listener,
            clientID: context.clientID, deadline: deadline)
        emit(.post(loop == .quorum ? .quorum(.kafka(request)) : .control(.request(request))))
    }
}
