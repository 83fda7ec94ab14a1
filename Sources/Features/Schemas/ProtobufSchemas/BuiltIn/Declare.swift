/// Builds the text of built-in declarations from lists. An item without `= number` has the number after the previous one.
enum Declare {
    /// The fields are separated by semicolons. Those without a label are optional.
    @inline(never) static func fields(_ list: String) -> String {
        numbered(list.split(separator: ";"), from: 1)
    }

    @inline(never) static func message(_ name: String, _ list: String, _ nested: String...) -> String {
        "message \(name) { \(fields(list)) \(nested.joined()) }"
    }

    /// The values are separated by spaces.
    @inline(never) static func enumeration(_ name: String, prefix: String = "", _ list: String) -> String {
        "enum \(name) { \(numbered(list.split(whereSeparator: \.isWhitespace).map { prefix[...] + $0 }, from: 0)) }"
    }

    private static func numbered(_ items: [Substring], from first: Int) -> String {
        var number = first - 1
        return items.map { item in
            let parts = item.split(separator: "=")
            number = parts.dropFirst().first.flatMap { Int($0.drop(while: \.isWhitespace)) } ?? number + 1
            return "\(parts[0]) = \(number);"
        }.joined()
    }
}
