import Coordination
import Metadata
import Vocabulary

/// A broker that comes up asks to be let in.
package struct JoinAsk {
    let broker: NewBroker
    let password: SessionPassword
    let timeoutMs: Int32
    /// Not encoded: the leader knows it from the connection. Nil for the leader's own request.
    var metadataDirectory: UUID128?

    init(_ broker: NewBroker, password: SessionPassword, timeoutMs: Int32) {
        self.broker = broker
        self.password = password
        self.timeoutMs = timeoutMs
    }

    func encode(to out: inout FieldWriter) {
        out.put(data: MetadataCommand.registerBroker(broker).encode())
        out.append(password.bytes)
        out.put(timeoutMs)
    }

    init(from input: inout FieldReader) throws(FieldError) {
        let start = input.at
        guard case .registerBroker(let broker) = try MetadataCommand(decoding: try input.encoded()) else {
            throw .malformed(at: start, "expected a broker registration")
        }
        self.broker = broker
        password = SessionPassword(high: try input.integer(UInt64.self), low: try input.integer(UInt64.self))
        timeoutMs = try input.integer(Int32.self)
    }
}
