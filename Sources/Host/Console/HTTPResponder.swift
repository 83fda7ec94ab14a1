import NIOCore
import NIOHTTP1

/// One HTTP connection's requests, one after the other. Confined to its event loop.
///
/// A request has ten seconds to arrive, and its answer ten to be taken; between two a connection may be silent for a
/// minute. Its head is 16 KiB at most, and its body, which nobody reads, 64 KiB.
final class HTTPResponder: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundOut = HTTPServerResponsePart

    private static var busyMax: TimeAmount { .seconds(10) }
    private static var silentMax: TimeAmount { .seconds(60) }
    private static var headBytesMax: Int { 16 << 10 }
    private static var bodyBytesMax: Int { 64 << 10 }

    private let connections: HTTPConnections
    private let respond: HTTPServer.Respond
    private var request: HTTPRequestHead?
    private var bodyBytes = 0
    /// Closes the connection, when it takes too long for what it does now.
    private var deadline: Scheduled<Void>?

    private init(_ connections: HTTPConnections, _ respond: @escaping HTTPServer.Respond) {
        self.connections = connections
        self.respond = respond
    }

    static func install(
        on pipeline: ChannelPipeline.SynchronousOperations, _ connections: HTTPConnections,
        _ respond: @escaping HTTPServer.Respond
    ) throws {
        var limits = NIOHTTPDecoderLimitConfiguration()
        limits.maxHeaderFieldSize = headBytesMax
        limits.maxHeaderListSize = headBytesMax
        try pipeline.configureHTTPServerPipeline(
            withEncoderConfiguration: .init(), withDecoderLimitConfiguration: limits)
        try pipeline.addHandler(HTTPResponder(connections, respond))
    }

    func channelActive(context: ChannelHandlerContext) {
        give(Self.busyMax, context)
        context.fireChannelActive()
    }

    func channelInactive(context: ChannelHandlerContext) {
        deadline?.cancel()
        context.fireChannelInactive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head(let head):
            request = head
            bodyBytes = 0
            give(Self.busyMax, context)
        case .body(let bytes):
            bodyBytes += bytes.readableBytes
            if bodyBytes > Self.bodyBytesMax { context.close(promise: nil) }
        case .end:
            guard let request else { return }
            self.request = nil
            // It asks on and does not read: all of its answers would be kept for it.
            guard context.channel.isWritable else { return context.close(promise: nil) }
            deadline?.cancel()  // The time that the answer takes is ours.
            connections.asked(context.channel)
            answer(context, request)
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

    private func give(_ time: TimeAmount, _ context: ChannelHandlerContext) {
        deadline?.cancel()
        let channel = context.channel
        deadline = context.eventLoop.scheduleTask(in: time) { channel.close(promise: nil) }
    }

    // MARK: - Answers

    private func answer(_ context: ChannelHandlerContext, _ request: HTTPRequestHead) {
        let isPost = request.method == .POST
        guard isPost || request.method == .GET || request.method == .HEAD else {
            return write(context, request, .text(405, "Method not allowed. Use GET, HEAD or POST."))
        }
        guard !isPost || request.headers.contains(name: "x-needletail-admin") else {
            return write(context, request, .text(403, "A POST needs the header x-needletail-admin."))
        }
        let parts = request.uri.split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
        let path = String(parts[0].prefix { $0 != "#" })
        let asked = HTTPServer.Request(isPost: isPost, path: path, query: parts.count > 1 ? String(parts[1]) : "")
        let loop = context.eventLoop
        let bound = NIOLoopBound((self, context), eventLoop: loop)
        respond(asked) { answer in
            loop.execute {
                let (handler, context) = bound.value
                guard context.channel.isActive else { return }
                handler.write(context, request, answer ?? .text(404, "Not found. Try GET /metrics, /health or /ready."))
            }
        }
    }

    private func write(
        _ context: ChannelHandlerContext, _ request: HTTPRequestHead, _ answer: HTTPServer.Answer
    ) {
        let body = context.channel.allocator.buffer(string: answer.body)
        var headers = HTTPHeaders()
        headers.add(name: "content-type", value: answer.contentType)
        headers.add(name: "content-length", value: "\(body.readableBytes)")
        headers.add(name: "x-content-type-options", value: "nosniff")
        if !request.isKeepAlive { headers.add(name: "connection", value: "close") }
        if answer.status == 405 { headers.add(name: "allow", value: "GET, HEAD, POST") }
        let head = HTTPResponseHead(
            version: request.version, status: HTTPResponseStatus(statusCode: answer.status), headers: headers)
        context.write(wrapOutboundOut(.head(head)), promise: nil)
        if request.method != .HEAD { context.write(wrapOutboundOut(.body(.byteBuffer(body))), promise: nil) }
        give(Self.busyMax, context)
        let bound = NIOLoopBound((self, context), eventLoop: context.eventLoop)
        context.writeAndFlush(wrapOutboundOut(.end(nil))).whenSuccess {
            let (handler, context) = bound.value
            if request.isKeepAlive { handler.give(Self.silentMax, context) } else { context.close(promise: nil) }
        }
    }
}
