/// Reads ASCII text from left to right.
struct TextCursor {
    private var rest: ArraySlice<UInt8>

    init(_ text: String) { rest = Array(text.utf8)[...] }

    var isAtEnd: Bool { rest.isEmpty }

    /// Passes the next character if it is one of these.
    mutating func take(_ characters: String) -> Bool {
        guard let next = rest.first, characters.utf8.contains(next) else { return false }
        rest.removeFirst()
        return true
    }

    /// The values of all digits that come next.
    mutating func digits() -> [UInt8] {
        let found: [UInt8] = rest.prefix { $0 &- 0x30 < 10 }.map { $0 - 0x30 }
        rest.removeFirst(found.count)
        return found
    }

    /// - Parameter count: how many digits the number may have, at most 18.
    mutating func number(digits count: ClosedRange<Int>) -> Int? {
        let found: [UInt8] = digits()
        return count.contains(found.count) ? found.reduce(0) { $0 * 10 + Int($1) } : nil
    }

    /// Reads an optional fraction, in units of 10^-places. Nil if it is empty, or would have to be rounded.
    mutating func fraction(places: Int) -> Int? {
        guard take(".") else { return 0 }
        let found: [UInt8] = digits()
        guard !found.isEmpty, found.dropFirst(places).allSatisfy({ $0 == 0 }) else { return nil }
        return (0..<places).reduce(0) { $0 * 10 + ($1 < found.count ? Int(found[$1]) : 0) }
    }
}

extension String {
    func zeroPadded(to width: Int) -> String {
        String(repeating: "0", count: Swift.max(0, width - utf8.count)) + self
    }
}
