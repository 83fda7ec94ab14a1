import Vocabulary

/// The receivers of one loop's messages, by type.
package final class Mailboxes {
    /// A search of a dozen types is faster than hashing one, and a pointer is faster than a cast.
    private var types: [ObjectIdentifier] = []
    private var receivers: [(UnsafeRawPointer) -> Void] = []

    package init() {}

    /// Several receivers of one type are called in the order in which they were opened.
    package func open<Message: LoopMessage>(_ type: Message.Type, receive: @escaping (Message) -> Void) {
        types.append(ObjectIdentifier(type))
        receivers.append { receive($0.assumingMemoryBound(to: Message.self).pointee) }
    }

    package func deliver<Message: LoopMessage>(_ message: Message) {
        var isDelivered = false
        for index in types.indices where types[index] == ObjectIdentifier(Message.self) {
            withUnsafePointer(to: message) { receivers[index]($0) }
            isDelivered = true
        }
        invariant(isDelivered, "this loop has no mailbox for \(Message.self)")
    }

    func close() { (types, receivers) = ([], []) }
}
