import ArgumentParser

/// `name=value`, as in `--config`. A duration such as `7d` or a size such as `1GiB` becomes the number that brokers take.
package struct ConfigPair: ExpressibleByArgument {
    package let name: String
    package let value: String

    package init?(argument: String) {
        guard let pair = NameAndValue(argument: argument) else { return nil }
        (name, value) = (pair.name, Self.number(pair.value, for: pair.name).map(String.init) ?? pair.value)
    }

    /// Nil leaves the text to the broker. A fraction of a unit is never rounded to 0, which would delete everything.
    private static func number(_ text: String, for name: String) -> Int64? {
        let (words, amount) = (name.split(separator: "."), text.prefix { $0.isNumber || $0 == "." })
        guard case let unit = text[amount.endIndex...], !unit.isEmpty, unit.allSatisfy(\.isLetter) else {
            return nil
        }
        var number: Int64?
        if words.last == "ms" {
            number = TimeSpan(argument: text)?.milliseconds
        } else if words.contains("bytes") || name.hasSuffix(".throttled.rate") {
            number = ByteSize(argument: text).map { Int64($0.bytes) }
        }
        return number == 0 && Double(amount) != 0 ? nil : number
    }
}
