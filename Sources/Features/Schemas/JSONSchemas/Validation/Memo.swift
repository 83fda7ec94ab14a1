import JSONValues

/// The verdicts of subschemas for the values of one payload. Without them, a recursive union takes exponential time.
struct Memo {
    struct Key: Hashable {
        private let node: Int32
        private let scope: Int32
        private let kind: JSONToken.Kind
        private let wantsMarks: Bool
        private let id: Int
        /// Equal short scalars share an entry.
        private let text: BorrowedText?

        init(_ value: JSONToken, in tokens: JSONTokens, node: NodeID, scope: Int, wantsMarks: Bool) {
            (self.node, self.scope, kind, self.wantsMarks) = (
                Int32(node), Int32(scope), value.kind, wantsMarks
            )
            (id, text) =
                value.isContainer || value.count > 64
                ? (value.id, nil) : (0, BorrowedText(tokens.bytes(of: value)))
        }
    }

    typealias Entry = (verdict: Verdict, marks: Marks)

    /// A cheaper verdict is not worth its memory.
    private static let stepsMin: Int = 12
    private static let bytesMax: Int = 48 << 20

    private var entries: [Key: (entry: Entry, steps: Int)] = [:]
    private var bytes: Int = 0

    subscript(key: Key) -> Entry? { entries[key]?.entry }

    mutating func add(_ entry: Entry, for key: Key, steps: Int) {
        guard steps >= Self.stepsMin else { return }
        entries[key] = (entry, steps)
        bytes += Self.bytes(of: entry)
        guard bytes > Self.bytesMax else { return }
        // Keeps the entries that save the most work.
        let median = entries.values.map(\.steps).sorted()[entries.count / 2]
        entries = entries.filter { $0.value.steps > median }
        bytes = entries.values.reduce(0) { $0 + Self.bytes(of: $1.entry) }
    }

    private static func bytes(of entry: Entry) -> Int { 128 + entry.marks.count }
}
