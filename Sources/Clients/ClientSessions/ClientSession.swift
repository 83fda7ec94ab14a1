package import Client
package import Records
package import Vocabulary
package import ZooKeeper

/// A producer, consumer, queue worker or ZooKeeper session without I/O, clock or threads. The library, the CLI and the
/// simulator drive the same ones.
///
/// After calling a session's own methods, the owner passes it a `woke` event. Completions run during events.
package protocol ClientSession: AnyObject, ClientMachine, SendableMetatype {
    var reports: SessionReports { get }
    /// It needs no more events.
    var isClosed: Bool { get }

    func step(_ event: LinkEvent, at now: Instant) -> [LinkEffect]
    func receive(_ frame: RawSpan, on link: LinkID, at now: Instant) -> [LinkEffect]
    /// A TLS handshake was refused.
    func didFailHandshake(_ reason: String)
}

package typealias Completion<Value> = (Result<Value, SessionError>) -> Void

package enum SessionError: Error, Equatable {
    case closed
    /// The application's call is wrong.
    case invalid(String)
    /// The application can start the operation again.
    case conflict(String)
    case cluster(ClientError)
    case topic(String, ClientError)
    case partition(TopicPartition, ClientError)
    case group(String, ClientError)
    case znode(String, ResultCode)
    case unreadable(TopicPartition, from: Int64, RecordError)

    static let moved: SessionError = .conflict(
        "a partition with uncommitted records has moved to another member")
    static let unknownTopic: SessionError = .conflict(
        "a topic's offsets were not committed, because it was deleted or the coordinator does not know it yet"
    )
}

extension Cluster {
    /// Why the client cannot get metadata.
    package var outage: String? {
        unreachable ?? (viewAge == 0 ? "no broker responds; check servers, tls and sasl" : nil)
    }

    /// A refusal of TLS or SASL. After a first success, a refused handshake is an outage, as during a rotation of
    /// certificates.
    func refusal(handshake: String?) -> ClientError? {
        ((viewAge == 0 ? handshake : nil) ?? authenticationFailure).map(ClientError.authentication)
    }
}

extension Instant {
    static let distantPast: Instant = Instant(nanoseconds: .min)
}
