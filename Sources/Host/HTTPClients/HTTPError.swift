package struct HTTPError: Error, CustomStringConvertible {
    package enum Reason: Sendable {
        /// A retry may succeed.
        case unavailable
        case handshake
        /// The request, the TLS settings or the response's size is at fault.
        case refused
    }

    package let reason: Reason
    package let description: String

    package init(_ reason: Reason, _ description: String) {
        (self.reason, self.description) = (reason, description)
    }
}
