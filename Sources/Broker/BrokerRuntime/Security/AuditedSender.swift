import Messages
import Metadata
import Vocabulary

/// The sender of a request, as the lines for denials and changes name it.
struct AuditedSender: Hashable, Sendable {
    fileprivate let principal: Principal
    fileprivate let address: String
    fileprivate let listener: String
    /// The broker that vouches for the principal and address.
    fileprivate var forwarder: Principal?

    init(_ origin: RequestOrigin) {
        (principal, address, listener) = (origin.principal, origin.address, origin.listener)
        if case .forwarded(let broker, _) = origin.proof { forwarder = broker }
    }
}

extension AuditEvent {
    /// - Parameter sender: nil in a line that counts the events of many senders.
    func line(_ message: String, from sender: AuditedSender?, _ fields: [(key: String, value: String)])
        -> LogLine
    {
        var fields = fields
        if let forwarder = sender?.forwarder { fields.insert(("forwarded.by", forwarder.name.text), at: 0) }
        return line(
            message, principal: sender?.principal, address: sender?.address ?? "",
            listener: sender?.listener ?? "", fields)
    }

    /// The fields that denials and changes share.
    static func fields(apiKey: Int16, _ operation: Access.Operation, _ type: ACLResourceType, name: String)
        -> [(key: String, value: String)]
    {
        [
            ("api", ApiKey(rawValue: apiKey)?.name ?? "\(apiKey)"), ("operation", operation.acl.name),
            ("resource.type", type.name), ("resource", name),
        ]
    }

    /// A client chooses the text, and it can take megabytes.
    static func shortened(_ text: String, bytesMax: Int = 512) -> String {
        if text.utf8.count <= bytesMax { return text }
        return String(decoding: text.utf8.prefix(bytesMax), as: UTF8.self) + "..."
    }
}
