import CEvent
import Glibc
import Host

/// One evhttp connection, which serves one request at a time. Confined to the thread of its `HTTPLoop`.
///
/// evhttp has only inactivity timeouts and does not limit its input buffer, so this type watches both buffers to
/// enforce deadlines and a memory limit. evhttp owns the connection; every pointer here is invalid after `didClose`.
final class HTTPResponder {
    /// evhttp leaves the body of any other method unread.
    private static let methodsWithBody = [
        EVHTTP_REQ_GET, EVHTTP_REQ_POST, EVHTTP_REQ_PUT, EVHTTP_REQ_PATCH, EVHTTP_REQ_DELETE,
        EVHTTP_REQ_OPTIONS, EVHTTP_REQ_CONNECT,
    ]

    private enum Phase { case reading, handling, streaming, writing, lingering, closing }

    private let connection: OpaquePointer
    private let timeouts: HTTPServer.Timeouts
    private let admitBody: (HTTPServer.Request) -> HTTPServer.Answer?
    /// Gets the bytes that the connection holds.
    private let onBuffer: (Int) -> Void
    private let isAllAPI: Bool
    private let onClose: (HTTPResponder) -> Void
    private var deadline: OpaquePointer?
    private var watchers: (input: OpaquePointer?, output: OpaquePointer?)
    private var phase = Phase.reading
    private var scanner: HTTPHeadScanner
    private var pending: (id: Int, request: UnsafeMutablePointer<evhttp_request>)?
    private var keepsAlive = false
    private var isDiscarding = false
    private var isBodyAdmitted = false
    private var bodyStream: HTTPBodyStream?
    /// Of the current request, and of any that were sent with it.
    private var bytesRead = 0

    /// The caller must retain the responder until `onClose` is called.
    init(
        _ connection: OpaquePointer, _ timeouts: HTTPServer.Timeouts, isAllAPI: Bool,
        admitBody: @escaping (HTTPServer.Request) -> HTTPServer.Answer?,
        onBuffer: @escaping (Int) -> Void, onClose: @escaping (HTTPResponder) -> Void
    ) {
        self.connection = connection
        self.timeouts = timeouts
        (self.isAllAPI, scanner) = (isAllAPI, HTTPHeadScanner(isForAPI: isAllAPI))
        self.admitBody = admitBody
        self.onBuffer = onBuffer
        self.onClose = onClose
        let context = Unmanaged.passUnretained(self).toOpaque()
        let base = evhttp_connection_get_base(connection)
        deadline = event_new(
            base, -1, 0, { evhttp_connection_free(HTTPResponder.from($2).connection) }, context)!
        watchers = (
            evbuffer_add_cb(input, { HTTPResponder.from($2).didRead($1!.pointee.n_added) }, context)!,
            evbuffer_add_cb(output, { HTTPResponder.from($2).outputChanged($1!.pointee) }, context)!
        )
        evhttp_connection_set_closecb(connection, { HTTPResponder.from($1).didClose() }, context)
        setDeadline(timeouts.transferMs)
    }

    private var stream: OpaquePointer { evhttp_connection_get_bufferevent(connection) }
    private var input: OpaquePointer { bufferevent_get_input(stream) }
    private var output: OpaquePointer { bufferevent_get_output(stream) }

    private static func from(_ context: UnsafeMutableRawPointer?) -> HTTPResponder {
        Unmanaged.fromOpaque(context!).takeUnretainedValue()
    }

    // MARK: - Requests and responses

    var pendingRequestID: Int? { pending?.id }
    var isClosing: Bool { phase == .closing }
    var isServingAPI: Bool { pending != nil && scanner.isForAPI }

    func owns(_ request: UnsafeMutablePointer<evhttp_request>) -> Bool { request.pointee.evcon == connection }

    /// - Returns: the request to handle, or nil if it was rejected.
    func receive(_ request: UnsafeMutablePointer<evhttp_request>, id: Int) -> HTTPServer.Request? {
        guard phase == .reading else { return nil }
        phase = .handling
        pending = (id, request)
        event_del(deadline)  // The handler's time does not count against the client.

        let method = request.pointee.type
        let headers = headers(of: request)
        let isChunked = request.pointee.chunked != 0 && Self.methodsWithBody.contains(method)
        let isFramed = headers.hasValidFraming(bodyBytes: request.pointee.body_size, isChunked: isChunked)
        // The API accepts no such method, which is the more useful error.
        let hasUnreadBody = scanner.isForAPI && scanner.method != "HEAD" && !Self.methodsWithBody.contains(method)
        guard scanner.isValid, isFramed || hasUnreadBody else {
            let message = "Invalid request body framing. Check Content-Length and Transfer-Encoding."
            send(scanner.isForAPI ? .error(400, "INVALID_REQUEST", message) : .text(400, message))
            return nil
        }
        // evhttp accepts malformed chunks, so the bytes after a chunked body cannot be trusted to start a request.
        keepsAlive = isFramed && !isChunked && headers.keepsAlive(byDefault: request.pointee.minor > 0)
        let target = String(cString: request.pointee.uri)
        let parts = target.split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
        // A target may also be an absolute URL (RFC 9112, section 3.2.2).
        let isURL = evhttp_uri_get_scheme(request.pointee.uri_elems) != nil
        let urlPath = isURL ? evhttp_uri_get_path(request.pointee.uri_elems) : nil
        let path = urlPath.map { String(cString: $0) } ?? String(parts[0].prefix { $0 != "#" })
        var valid = HTTPServer.Request(method: scanner.method, path: path, query: parts.count > 1 ? String(parts[1]) : "")
        valid.headers = headers
        if isAllAPI || valid.isForAPI {
            let body = request.pointee.input_buffer
            valid.body = Array(UnsafeBufferPointer(start: evbuffer_pullup(body, -1), count: evbuffer_get_length(body)))
            evbuffer_drain(body, valid.body.count)
        } else if !["GET", "HEAD", "POST"].contains(valid.method) {
            var refusal = HTTPServer.Answer.text(405, "Method not allowed. Use GET, HEAD or POST.")
            refusal.headers = [("allow", "GET, HEAD, POST")]
            send(refusal)
            return nil
        } else if valid.isPost, headers["x-needletail-admin"].isEmpty {
            send(.text(403, "A POST needs the header x-needletail-admin."))
            return nil
        }
        return valid
    }

    /// Responds to the pending request.
    func send(_ answer: HTTPServer.Answer) {
        guard phase == .handling, let request = pending?.request else { return answer.stream?.close() ?? () }
        let isHead = request.pointee.type == EVHTTP_REQ_HEAD
        if isHead { answer.stream?.close() } else { bodyStream = answer.stream }
        keepsAlive = keepsAlive && answer.stream == nil
        setDeadline(timeouts.transferMs)
        // evhttp derives keep-alive from these. Make it agree with `keepsAlive`.
        request.pointee.flags &= ~EVHTTP_PROXY_REQUEST
        evhttp_clear_headers(request.pointee.input_headers)
        if keepsAlive { evhttp_add_header(request.pointee.input_headers, "connection", "keep-alive") }
        for (name, value) in headers(of: answer) { evhttp_add_header(request.pointee.output_headers, name, value) }
        if bodyStream != nil {
            phase = .streaming
            evhttp_send_reply_start(request, Int32(answer.status), nil)
            bufferevent_enable(stream, Int16(EV_READ))  // To notice when the client closes.
            return
        }
        (phase, pending) = (.writing, nil)
        if !isHead { evbuffer_add(request.pointee.output_buffer, answer.body, answer.body.count) }
        evhttp_send_reply(request, Int32(answer.status), nil, nil)
        didComplete(request)
    }

    /// - Parameter piece: nil ends the body.
    func send(piece: [UInt8]?) {
        guard phase == .streaming, let request = pending?.request else { return }
        setDeadline(timeouts.idleMs)
        if let piece {
            let buffer = evbuffer_new()
            evbuffer_add(buffer, piece, piece.count)
            evhttp_send_reply_chunk(request, buffer)
            evbuffer_free(buffer)
        } else if request.pointee.chunked == 0 {
            // HTTP/1.0 ends a body by closing.
            if evbuffer_get_length(output) == 0 { linger() } else { phase = .writing }
        } else {
            (phase, pending) = (.writing, nil)
            evhttp_send_reply_end(request)
            didComplete(request)
        }
    }

    private func didComplete(_ request: UnsafeMutablePointer<evhttp_request>) {
        // The head is serialized. evhttp reads the headers again after writing it, and must leave closing to `linger`.
        evhttp_clear_headers(request.pointee.output_headers)
        evhttp_add_header(request.pointee.input_headers, "connection", "keep-alive")
        // Reading while writing would buffer pipelined requests, and drop the response on a half-close.
        bufferevent_disable(stream, Int16(EV_READ))
    }

    /// Responds to a request that has not arrived in full. evhttp would send an HTML page.
    private func refuse(_ answer: HTTPServer.Answer) {
        (phase, keepsAlive) = (.writing, false)
        setDeadline(timeouts.transferMs)
        var onEvent: bufferevent_event_cb?
        bufferevent_getcb(stream, nil, nil, &onEvent, nil)
        bufferevent_setcb(stream, nil, nil, onEvent, UnsafeMutableRawPointer(connection))
        isDiscarding = true
        discardInput()
        let head = headers(of: answer).reduce("HTTP/1.1 \(answer.status) Request Refused\r\n") { $0 + "\($1.name): \($1.value)\r\n" }
        let bytes = Array((head + "\r\n").utf8) + answer.body
        bufferevent_write(stream, bytes, bytes.count)
        bufferevent_enable(stream, Int16(EV_READ | EV_WRITE))
    }

    private func headers(of answer: HTTPServer.Answer) -> [(name: String, value: String)] {
        var headers = [(name: "x-content-type-options", value: "nosniff")] + answer.headers
        if answer.status != 204, answer.status != 304 {
            headers.append(("content-type", answer.contentType))
            if answer.stream == nil { headers.append(("content-length", "\(answer.body.count)")) }
        }
        return keepsAlive ? headers : headers + [("connection", "close")]
    }

    private func headers(of request: UnsafeMutablePointer<evhttp_request>) -> HTTPHeaders {
        var headers = HTTPHeaders()
        var next = request.pointee.input_headers.pointee.tqh_first
        for _ in 0..<scanner.fieldCount {  // evhttp may append trailers to the same list.
            guard let field = next?.pointee else { break }
            headers.add(name: String(cString: field.key), value: String(cString: field.value))
            next = field.next.tqe_next
        }
        return headers
    }

    // MARK: - Buffers

    /// Inspects the last `count` bytes of the input before evhttp parses them.
    private func didRead(_ count: Int) {
        defer { reportBuffers() }
        let length = evbuffer_get_length(input)
        if phase == .lingering || isDiscarding { return discardInput() }
        if count > 0, phase == .reading { inspect(count, of: length) }
        let bodyBytesMax = scanner.isForAPI ? HTTPRequestLimits.apiBodyBytesMax : HTTPRequestLimits.bodyBytesMax
        if evbuffer_get_length(input) > HTTPRequestLimits.headBytesMax + bodyBytesMax { close() }
    }

    private func inspect(_ count: Int, of length: Int) {
        bytesRead += count
        if !scanner.isComplete {
            let bytes = UnsafeBufferPointer(start: evbuffer_pullup(input, -1)!, count: length)
            evbuffer_drain(input, scanner.scan(bytes.suffix(count)))
            if scanner.isComplete { setDeadline(timeouts.transferMs) }
            evhttp_connection_set_max_body_size(connection, scanner.isForAPI ? -1 : HTTPRequestLimits.bodyBytesMax)
            // evhttp has no call to fail a partial request. It responds to this invalid line with 400.
            if scanner.isMalformed { return _ = evbuffer_prepend(input, "?\r\n", 3) }
        }
        let bodyBytes = bytesRead - scanner.byteCount
        if let refusal = HTTPRequestLimits.refusal(of: scanner, bodyBytes: bodyBytes) { return refuse(refusal) }
        guard !isBodyAdmitted, HTTPRequestLimits.needsAdmission(scanner, bodyBytes: bodyBytes) else { return }
        var head = HTTPServer.Request(method: scanner.method, path: scanner.path, query: "")
        for (name, value) in scanner.fields { head.headers.add(name: name, value: value) }
        head.authorization = head.headers["authorization"].first
        if let refusal = admitBody(head) { refuse(refusal) } else { isBodyAdmitted = true }
    }

    private func reportBuffers() { onBuffer(bytesRead + evbuffer_get_length(input) + evbuffer_get_length(output)) }

    private func outputChanged(_ change: evbuffer_cb_info) {
        defer { reportBuffers() }
        let length = evbuffer_get_length(output)
        if phase == .reading, change.n_added > 0 {
            // evhttp is responding on its own, and has just added the status line.
            let bytes = UnsafeBufferPointer(start: evbuffer_pullup(output, -1)!, count: length)
            let line = String(decoding: bytes.suffix(change.n_added), as: UTF8.self)
            switch line.split(separator: " ").dropFirst().first {
            case "100": break
            case "413": close()  // An oversized body gets no response.
            default: phase = .writing  // Then close, which evhttp does not do after a malformed CONNECT.
            }
        } else if phase == .streaming, length == 0, change.n_deleted > 0 {
            event_del(deadline)
            bodyStream?.didSend()
        } else if phase == .writing, length == 0 {
            guard keepsAlive else { return linger() }
            (phase, scanner, keepsAlive, bytesRead) = (.reading, HTTPHeadScanner(isForAPI: isAllAPI), false, 0)
            isBodyAdmitted = false
            setDeadline(timeouts.idleMs)
            didRead(evbuffer_get_length(input))
        }
    }

    // MARK: - Closing

    /// Half-closes, then waits for the client's close or the write deadline. Closing with unread input, such as a
    /// trailing newline, would reset the connection and truncate the response (RFC 9112, section 9.6).
    private func linger() {
        phase = .lingering
        shutdown(bufferevent_getfd(stream), Int32(SHUT_WR))
        discardInput()
    }

    private func discardInput() { evbuffer_drain(input, evbuffer_get_length(input)) }

    /// Closes later in this loop iteration, because evhttp may be using the connection further up the stack.
    func close() {
        phase = .closing
        event_active(deadline, EV_TIMEOUT, 0)
    }

    private func setDeadline(_ milliseconds: Int) {
        var delay = timeval(tv_sec: milliseconds / 1000, tv_usec: milliseconds % 1000 * 1000)
        event_add(deadline, &delay)
    }

    private func didClose() {
        // After a socket error evhttp detaches a pending request and leaves it to us. Otherwise it frees it.
        if let request = pending.take()?.request, !owns(request) { evhttp_request_free(request) }
        evbuffer_remove_cb_entry(input, watchers.input)
        evbuffer_remove_cb_entry(output, watchers.output)
        event_free(deadline)
        bodyStream?.close()
        onClose(self)
    }
}
