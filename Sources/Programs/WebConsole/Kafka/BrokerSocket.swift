import CLinux
import Client
import Glibc
import Loops
import Messages
import Platform
import Vocabulary
import Wire

/// A Kafka connection to this broker's own request pipeline. One thread uses it at a time.
final class BrokerSocket: Sendable {
    private static let clientID: String = "needletail-http"
    private static let responseBytesMax: Int = 128 << 20

    private let descriptor: Int32

    init(_ descriptor: Int32) { self.descriptor = descriptor }

    deinit { close(descriptor) }

    /// The broker closes idle connections.
    var isClosed: Bool {
        var poller = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        return poll(&poller, 1, 0) != 0
    }

    func send<Request: RequestMessage>(_ request: Request, version: Int16, by deadline: Instant)
        throws(APIError)
    {
        let frame = encodeFrame(
            MessageCall(request), version: version, correlationID: 0, clientID: Self.clientID)
        try transfer(frame.count, POLLOUT, by: deadline) { at in
            frame.withUnsafeBytes { write(descriptor, $0.baseAddress! + at, $0.count - at) }
        }
    }

    func receive<Request: RequestMessage>(responseTo type: Request.Type, version: Int16, by deadline: Instant)
        throws(APIError) -> (response: Request.Response, throttleMs: Int32)
    {
        let length = try read(4, by: deadline).reduce(0) { $0 << 8 | Int($1) }
        guard length <= Self.responseBytesMax else {
            throw APIError(
                502, "RESPONSE_TOO_LARGE",
                "The broker's response exceeds \(Self.responseBytesMax) bytes. Use a Kafka client.")
        }
        let frame = try read(length, by: deadline)
        var at = 0
        do throws(WireError) {
            _ = try ResponseHeader(frame.span.bytes, &at, version: version >= Request.flexibleFrom ? 1 : 0)
            var body = at
            let response = try Request.Response(frame.span.bytes, &at, version: version)
            guard
                case .at(let offset) = ApiKey(rawValue: Request.apiKey).flatMap({
                    ThrottleField($0, version: version)
                })
            else {
                let own =
                    (response as? ProduceResponse)?.throttleTimeMs
                    ?? (response as? FetchResponse)?.throttleTimeMs
                return (response, own ?? 0)
            }
            body += offset
            return (response, try readInt32(frame.span.bytes, &body, "throttleTimeMs"))
        } catch {
            throw APIError(500, "INTERNAL_ERROR", "The response to \(Request.self) does not decode: \(error)")
        }
    }

    private func read(_ count: Int, by deadline: Instant) throws(APIError) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        try transfer(count, POLLIN, by: deadline) { at in
            bytes.withUnsafeMutableBytes { nt_receive(descriptor, $0.baseAddress! + at, count - at) }
        }
        return bytes
    }

    private func transfer(_ count: Int, _ event: Int32, by deadline: Instant, step: (Int) -> Int)
        throws(APIError)
    {
        var done = 0
        while done < count {
            let moved = step(done)
            done += max(0, moved)
            if moved > 0 { continue }
            guard moved < 0, errno == EAGAIN || errno == EINTR else {
                throw APIError(
                    503, "CONNECTION_CLOSED",
                    "The broker ended the request. It may be stopping; otherwise its log has the reason.")
            }
            let remainingMs = (deadline - SystemClock.instant()) / 1_000_000
            guard remainingMs > 0 else {
                throw APIError(
                    504, "REQUEST_TIMED_OUT",
                    "A broker did not respond in time. A change may still take effect. Check the cluster's health."
                )
            }
            var poller = pollfd(fd: descriptor, events: Int16(event), revents: 0)
            poll(&poller, 1, Int32(clamping: remainingMs))
        }
    }
}
