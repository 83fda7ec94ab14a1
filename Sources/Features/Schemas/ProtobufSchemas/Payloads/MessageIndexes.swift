import SchemaModel

/// The prefix of a payload that selects its message: a count, then a position at each level of nesting.
/// All are zigzag varints, and a count of zero stands for the first message.
struct MessageIndexes {
    /// Every message that a prefix can select.
    let messages: [DeclaredMessage]
    private let topLevel: Range<Int>
    private let nested: [Range<Int>]

    init(topLevel: [DeclaredMessage]) {
        var messages = topLevel
        var nested: [Range<Int>] = []
        while nested.count < messages.count {
            let children = messages[nested.count].indexed
            nested.append(messages.count..<messages.count + children.count)
            messages += children
        }
        (self.messages, self.topLevel, self.nested) = (messages, topLevel.indices, nested)
    }

    /// Returns the index in `messages`, and the bytes after the prefix.
    func split(_ payload: UnsafeRawBufferPointer) throws(Violation) -> (
        message: Int, body: UnsafeRawBufferPointer
    ) {
        var cursor = WireCursor(payload)
        guard let count = cursor.zigzag(), count >= 0, let first = count == 0 ? 0 : cursor.zigzag(),
            topLevel.contains(first)
        else { throw Self.invalid }
        var message = first
        for _ in 1..<max(count, 1) {
            guard let position = cursor.zigzag(), position >= 0, position < nested[message].count else {
                throw Self.invalid
            }
            message = nested[message].lowerBound + position
        }
        return (message, UnsafeRawBufferPointer(rebasing: payload[cursor.offset...]))
    }

    /// The first message that satisfies the predicate, and its prefix.
    func first(where matches: (Int) -> Bool) -> (message: Int, prefix: [UInt8])? {
        var queue = topLevel.enumerated().map { (message: $1, path: [$0]) }[...]
        while let (message, path) = queue.popFirst() {
            if matches(message) {
                var prefix: [UInt8] = []
                for value in path == [0] ? path : [path.count] + path { prefix.appendVarint(value << 1) }
                return (message, prefix)
            }
            queue += nested[message].enumerated().map { ($1, path + [$0]) }
        }
        return nil
    }

    private static var invalid: Violation {
        Violation("the message indexes do not select a message of the schema")
    }
}
