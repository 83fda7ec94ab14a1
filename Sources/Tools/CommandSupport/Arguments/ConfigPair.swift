import ArgumentParser
import Vocabulary

/// `name=value`, as in `--config`. A duration such as `7d` or a size such as `1GiB` becomes the number that brokers take.
package struct ConfigPair: ExpressibleByArgument {
    package let name: String
    package let value: String
    package let hadUnit: Bool

    package init?(argument: String) {
        guard let pair = NameAndValue(argument: argument) else { return nil }
        (name, value) = (pair.name, Self.number(pair.value, for: pair.name).map(String.init) ?? pair.value)
        hadUnit = value != pair.value
    }

    /// Whether a broker's spelling of a value means the same as this one.
    package func matches(_ stored: String?) -> Bool { stored.map(Self.items) == Self.items(of: value) }

    /// In one spelling.
    private static func items(of text: String) -> Set<String> {
        func spelling(_ item: String) -> String {
            if let number = Int64(item) { return "\(number)" }
            if let number = Double(item) { return Int64(exactly: number).map { "\($0)" } ?? "\(number)" }
            return Bool(item.lowercased()).map { "\($0)" } ?? item
        }
        return Set(text.split(separator: ",").map { spelling(String($0).trimmed) })
    }

    /// Nil leaves the text to the broker. A fraction of a unit is never rounded to 0, which would delete everything.
    private static func number(_ text: String, for name: String) -> Int64? {
        guard hasUnit(text) else { return nil }
        var number: Int64?
        if name.hasSuffix(".ms") {
            number = TimeSpan(argument: text)?.milliseconds
        } else if isSize(name) {
            number = ByteSize(argument: text).map { Int64($0.bytes) }
        }
        return number == 0 && Double(text.prefix { !$0.isLetter }) != 0 ? nil : number
    }

    private static func isSize(_ name: String) -> Bool {
        name.split(separator: ".").contains("bytes") || name.hasSuffix(".throttled.rate")
    }

    /// A number and letters, which need not be a valid unit.
    package static func hasUnit(_ text: String) -> Bool {
        let unit = text.drop { $0.isNumber || $0 == "." }
        return !unit.isEmpty && unit.count < text.count && unit.allSatisfy(\.isLetter)
    }

    /// What to append to a broker's "Invalid value 7x for configuration retention.ms: Not a number of type LONG".
    static func unitHint(for message: String) -> String {
        guard message.contains(": Not a number"),
            let name = message.prefix(while: { $0 != ":" }).split(separator: " ").last
        else { return "" }
        if name.hasSuffix(".ms") { return "; the units are \(TimeSpan.unitNames)" }
        return isSize(String(name)) ? "; the units are \(ByteSize.unitNames)" : ""
    }
}
