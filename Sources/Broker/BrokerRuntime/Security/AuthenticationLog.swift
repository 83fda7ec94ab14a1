import Vocabulary

/// Writes one loop's authentication failures to the audit log. Anyone can cause them, so the rate is limited,
/// and the next line counts those that were left out.
package struct AuthenticationLog {
    private static let linesPerSecond: Int = 50
    private static let fieldScalarsMax: Int = 256

    private let turn: LoopTurn
    private var windowEnd: Instant = Instant(nanoseconds: .min)
    private var written: Int = 0
    private var suppressed: Int = 0

    package init(turn: LoopTurn) { self.turn = turn }

    /// - Parameter user: the name that the peer claimed.
    package mutating func failed(
        _ connection: BrokerConnection, reason: String, mechanism: String? = nil, user: String? = nil,
        principal: Principal? = nil
    ) {
        var fields: [(key: String, value: String)] = [("reason", Self.shortened(reason, to: 1024))]
        if let mechanism { fields.append(("mechanism", Self.shortened(mechanism))) }
        if let user { fields.append(("user", Self.shortened(user))) }
        write(.authenticationFailure, "Authentication failed.", connection, principal, fields)
    }

    /// The peer claimed to be a broker without having a broker's permission.
    package mutating func denied(_ connection: BrokerConnection, _ principal: Principal, reason: String) {
        write(.denial, "Refused a peer that is not a broker.", connection, principal, [("reason", reason)])
    }

    package mutating func admittedAsPlaintext(_ connection: BrokerConnection) {
        write(.plaintext, "Accepted a connection without TLS or SASL.", connection, .anonymous, [])
    }

    private mutating func write(
        _ event: AuditEvent, _ message: String, _ connection: BrokerConnection, _ principal: Principal?,
        _ fields: [(key: String, value: String)]
    ) {
        if windowEnd <= turn.now.instant {
            (windowEnd, written) = (turn.now.instant.adding(milliseconds: 1000), 0)
        }
        guard written < Self.linesPerSecond else { return suppressed += 1 }
        var fields = fields
        if suppressed > 0 { fields.append(("suppressed", "\(suppressed)")) }
        (written, suppressed) = (written + 1, 0)
        let line = event.line(
            message, principal: principal, address: connection.peer, listener: connection.listener, fields)
        turn.emit(.log(line))
    }

    private static func shortened(_ text: String, to count: Int = fieldScalarsMax) -> String {
        String(text.unicodeScalars.prefix(count))
    }
}
