package import Partitions
package import Ports
package import Vocabulary

/// What a loop wants of its host.
package enum LoopEffect: Sendable {
    case post(Mail)
    case sync(SyncRequest)
    /// A hint: these bytes may go to the disk by and by.
    case writeBack(FileRange)
    indirect case work(WorkRequest)
    /// The host posts what the closure makes of the result.
    indirect case object(ObjectRequest, @Sendable (ObjectResult) -> Mail)
    indirect case log(LogLine)
    /// Connects to a peer. Not for the control loop, which has no connections.
    indirect case dial(Dial)
    /// The control loop is through with its start: clients may come.
    case up
    /// The broker cannot come up, or go on, and why: its process is to end.
    indirect case failed(StartError)
}

/// A connection to make. The loop that asked gets one answer, unless it ends first: it was made, or why not, two seconds
/// after its host name was resolved at most. The lookup may take 30 seconds.
package struct Dial: Sendable, Equatable {
    /// The logic's own mark, given back with the answer.
    package let token: UInt64
    /// A name or a numeric address.
    package let host: String
    package let port: UInt16
    /// The listener whose TLS settings secure the connection. Nil: plaintext.
    package let tlsListener: String?

    package init(token: UInt64, host: String, port: UInt16, tlsListener: String? = nil) {
        self.tlsListener = tlsListener
        self.token = token
        self.host = host
        self.port = port
    }
}

/// Why a connection could not be made.
package struct DialFailure: Sendable, Equatable {
    /// For people.
    package let reason: String
    /// The machine is there, and nobody listens: the process is gone.
    package let isRefused: Bool

    package init(_ reason: String, isRefused: Bool = false) {
        self.reason = reason
        self.isRefused = isRefused
    }
}

/// Where another broker listens.
package struct PeerAddress: Hashable, Sendable {
    package let host: String
    package let port: UInt16

    package init(host: String, port: UInt16) {
        self.host = host
        self.port = port
    }
}

/// A line for the log: cores are silent, the host writes it.
package struct LogLine: Sendable {
    package enum Level: Sendable { case debug, info, warning, error, critical }
    package let level: Level
    /// A constant sentence.
    package let message: String
    /// Dotted keys: `topic`, `partition`, `offset`.
    package let fields: [(key: String, value: String)]

    package init(_ level: Level, _ message: String, _ fields: [(key: String, value: String)] = []) {
        self.level = level
        self.message = message
        self.fields = fields
    }
}

extension TopicPartition {
    package var logFields: [(key: String, value: String)] { [("topic", topic), ("partition", String(partition))] }
}
