import BrokerRuntime
import Client
import ClientRuntime
import Messages
import Metadata
import Vocabulary
import Wire

/// A Kafka connection to this broker's own request pipeline. One thread uses it at a time.
final class BrokerSocket: @unchecked Sendable {
    private static let clientID: String = BackupBeforeDeletion.httpClientID
    private static let responseBytesMax: Int = 128 << 20

    private let connection: BlockingConnection

    init(_ descriptor: Int32) { connection = BlockingConnection(descriptor: descriptor) }

    /// The broker closes idle connections.
    var isClosed: Bool { connection.isReadable }

    func send(_ call: some ClientCall, version: Int16, by deadline: Instant) throws(APIError) {
        connection.deadline = deadline
        do {
            try connection.send(
                encodeFrame(call, version: version, correlationID: 0, clientID: Self.clientID))
        } catch { throw Self.explain(error) }
    }

    func receive<Request: RequestMessage>(responseTo type: Request.Type, version: Int16)
        throws(APIError) -> (response: Request.Response, throttleMs: Int32)
    {
        let frame: [UInt8]
        do { frame = try connection.receiveFrame(bytesMax: Self.responseBytesMax) } catch {
            throw Self.explain(error)
        }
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

    private static func explain(_ problem: BlockingConnection.Problem) -> APIError {
        switch problem {
        case .tooLarge:
            APIError(
                502, "RESPONSE_TOO_LARGE",
                "The broker's response exceeds \(responseBytesMax) bytes. Use a Kafka client.")
        case .unreachable:
            APIError(
                504, "REQUEST_TIMED_OUT",
                "A broker did not respond in time. A change may still take effect. Check the cluster's health."
            )
        case .closed, .tls:
            APIError(
                503, "CONNECTION_CLOSED",
                "The broker ended the request. It may be stopping; otherwise its log has the reason.")
        }
    }
}
