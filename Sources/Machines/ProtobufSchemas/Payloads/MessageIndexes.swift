import SchemaModel

/// The prefix of a payload that selects its message: a count, then a position at each level of nesting.
/// All are zigzag varints, and a count of zero stands for the first message.
struct MessageIndexes {
    private let topLevel: [Int]
    private let nested: [[Int]]

    init(_ members: Members, symbols: SymbolTable) {
        func indexes(_ members: Members) -> [Int] {
            members.declaredMessages.compactMap { symbols.messageIndexes[$0.fullName] }
        }
        topLevel = indexes(members)
        nested = symbols.messages.map { indexes($0.type.members) }
    }

    /// Returns the message's index in the symbol table, and the bytes after the prefix.
    func split(_ payload: UnsafeRawBufferPointer) throws(Violation) -> (
        message: Int, body: UnsafeRawBufferPointer
    ) {
        var cursor = WireCursor(payload)
        guard let count = cursor.zigzag(), count >= 0, let first = count == 0 ? 0 : cursor.zigzag(),
            topLevel.indices.contains(first)
        else { throw Self.invalid }
        var message = topLevel[first]
        for _ in 1..<max(count, 1) {
            guard let position = cursor.zigzag(), nested[message].indices.contains(position) else {
                throw Self.invalid
            }
            message = nested[message][position]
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
