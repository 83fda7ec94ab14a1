import CEvent
import Host
import TLS

/// The transport of one HTTP connection, with or without TLS. Confined to the thread of its `HTTPLoop`.
final class HTTPStream {
    /// The bufferevent, which evhttp owns.
    let events: OpaquePointer
    private let tls: (listener: ListenerTLS, refusals: RefusalLog)?
    private let handle: TLSHandle?
    private var peer: String = ""
    private var isEstablished: Bool = false

    init(base: OpaquePointer, tls: (listener: ListenerTLS, refusals: RefusalLog)?) {
        self.tls = tls
        let options = Int32(BEV_OPT_CLOSE_ON_FREE.rawValue)
        guard let tls else {
            handle = nil
            events = bufferevent_socket_new(base, -1, options)!
            return
        }
        let handle = TLSHandle(context: tls.listener.contexts.server)
        self.handle = handle
        events = bufferevent_openssl_socket_new(
            base, -1, handle.retainedPointer(), BUFFEREVENT_SSL_ACCEPTING, options)!
        // Many clients close without the closing alert. A request's length tells whether it is complete.
        bufferevent_openssl_set_allow_dirty_shutdown(events, 1)
    }

    /// - Parameter connection: the `evhttp_connection` that was made for this stream.
    func attach(to connection: OpaquePointer) {
        var address: UnsafeMutablePointer<CChar>?
        var port: UInt16 = 0
        evhttp_connection_get_peer(connection, &address, &port)
        let text = address.map { String(cString: $0) } ?? ""
        peer = text.hasPrefix("::ffff:") && text.contains(".") ? String(text.dropFirst(7)) : text
    }

    func identify(_ request: inout HTTPServer.Request) {
        countHandshake()
        request.peer = peer
        request.isTLS = handle != nil
        request.certificateSubject = handle?.peerSubject
    }

    /// Logs why the handshake failed, if it did.
    func willClose() {
        countHandshake()
        guard let tls, let handle, !isEstablished else { return }
        var codes: [UInt] = []
        while case let code = bufferevent_get_openssl_error(events), code != 0 { codes.insert(code, at: 0) }
        guard let failure = handle.failure(among: codes) else { return }
        tls.listener.countHandshakeFailure()
        tls.refusals.refused(failure, peer: peer, listener: tls.listener.name)
    }

    private func countHandshake() {
        guard !isEstablished, handle?.isEstablished == true else { return }
        isEstablished = true
        tls?.listener.countHandshake()
    }
}
