package import Coordination
package import Metadata
import MetadataLog
package import Vocabulary

/// A broker that comes up asks to be let in.
package struct JoinAsk {
    package let broker: NewBroker
    package let password: SessionPassword
    package let timeoutMs: Int32
    /// Not encoded: the leader knows it from the connection. Nil for the leader's own request.
    package var metadataDirectory: UUID128?
    /// Not encoded either: its metadata log was empty when it connected, as on a new disk.
    package var startedEmpty: Bool = false

    package init(_ broker: NewBroker, password: SessionPassword, timeoutMs: Int32) {
        self.broker = broker
        self.password = password
        self.timeoutMs = timeoutMs
    }

    func encode(to out: inout FieldWriter) {
        out.put(data: MetadataCommand.registerBroker(broker).encode())
        out.append(password.bytes)
        out.put(timeoutMs)
    }

    package init(from input: inout FieldReader) throws(FieldError) {
        let start = input.at
        guard case .registerBroker(let broker) = try MetadataCommand(decoding: try input.encoded()) else {
            throw .malformed(at: start, "expected a broker registration")
        }
        self.broker = broker
        password = SessionPassword(high: try input.integer(UInt64.self), low: try input.integer(UInt64.self))
        timeoutMs = try input.integer(Int32.self)
    }
}
