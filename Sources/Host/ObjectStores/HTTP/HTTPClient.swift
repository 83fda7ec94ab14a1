import Platform
import Ports
import Synchronization
import TLS
import Vocabulary

/// Blocking HTTP/1.1 with keep-alive, for any number of threads. Redirects are not followed.
///
/// It does not use libevent, because version 2.1 reads 4 KiB per system call and needs another copy of each body.
final class HTTPClient: Sendable {
    private struct Idle {
        let origin: HTTPURL.Origin
        let stream: SocketStream
        let expiry: Instant
    }

    /// Shorter than the idle timeouts of S3 and of NAT gateways.
    private static let idleMs: Int64 = 10_000
    private static let idleMax: Int = 64
    private static let connectMs: Int64 = 3500
    private static let trustMs: Int64 = 300_000

    private let authoritiesPath: String?
    private let idle: Mutex<[Idle]> = Mutex([])
    private let trust: Mutex<(context: TLSContext, expiry: Instant)?> = Mutex(nil)

    init(authoritiesPath: String?) { self.authoritiesPath = authoritiesPath }

    /// The request must be idempotent: it is repeated if a kept connection turns out to be closed.
    func send(_ request: HTTPMessage, _ deadline: Deadline) throws(ObjectError) -> HTTPResponse {
        let origin = request.url.origin
        do throws(ObjectError) {
            if let stream = takeIdle(origin, deadline) {
                do throws(ObjectError) {
                    return try exchange(request, on: stream)
                } catch {
                    if stream.hasReceived { throw error }
                }
            }
            return try exchange(request, on: connect(origin, deadline))
        } catch {
            throw ObjectError(error.reason, "\(origin.authority): \(error)")
        }
    }

    func closeIdleConnections() { idle.withLock { $0 = [] } }

    private func exchange(_ request: HTTPMessage, on stream: SocketStream) throws(ObjectError) -> HTTPResponse
    {
        var isSent = try stream.write(request.head())
        if isSent { isSent = try stream.write(request.body) }
        let response = try HTTPResponse(to: request, from: stream)
        guard isSent || !response.isSuccess else {
            throw ObjectError(.unavailable, "the server reported success before it had the whole request")
        }
        guard isSent, response.keepsAlive else { return response }
        let expiry = SystemClock.instant().adding(milliseconds: Self.idleMs)
        idle.withLock { idle in
            if idle.count == Self.idleMax { idle.removeFirst() }
            idle.append(Idle(origin: request.url.origin, stream: stream, expiry: expiry))
        }
        return response
    }

    private func takeIdle(_ origin: HTTPURL.Origin, _ deadline: Deadline) -> SocketStream? {
        let now = SystemClock.instant()
        while true {
            let stream = idle.withLock { idle -> SocketStream? in
                idle.removeAll { $0.expiry < now }
                guard let index = idle.lastIndex(where: { $0.origin == origin }) else { return nil }
                return idle.remove(at: index).stream
            }
            if stream?.reuse(until: deadline) != false { return stream }
        }
    }

    private func connect(_ origin: HTTPURL.Origin, _ deadline: Deadline) throws(ObjectError) -> SocketStream {
        try deadline.check()
        let addresses = try ResolverPool.ask(origin.host).mapError {
            ObjectError(.unavailable, $0.message(for: origin.host))
        }.get()
        var problem = deadline.error
        for address in addresses where deadline.remainingMs > 0 {
            do throws(ObjectError) {
                let stream = try SocketStream(
                    address: address, port: origin.port, connectMs: Self.connectMs, deadline: deadline)
                if origin.usesTLS { try stream.startTLS(context(), host: origin.host) }
                return stream
            } catch {
                if error.reason == .refused { throw error }
                problem = error
            }
        }
        throw problem
    }

    /// Reloaded periodically, so that a new CA needs no restart.
    private func context() throws(ObjectError) -> TLSContext {
        try trust.withLock { trust throws(ObjectError) in
            let now = SystemClock.instant()
            if let trust, now < trust.expiry { return trust.context }
            var settings = TLSSettings()
            settings.trustStore = authoritiesPath.map { .file($0) }
            do throws(TLSError) {
                let context = try TLSContext(settings, role: .client)
                trust = (context, now.adding(milliseconds: Self.trustMs))
                return context
            } catch {
                throw ObjectError(
                    .refused, "remote.storage.s3.ca.location or AWS_CA_BUNDLE: \(error.message)")
            }
        }
    }
}
