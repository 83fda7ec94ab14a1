/// Converts between Avro's duration, which counts months, days and milliseconds separately, and ISO 8601 text.
enum DurationText {
    private typealias Unit = (letter: String, part: Int, factor: Int)

    private static let dateUnits: [Unit] = [("Y", 0, 12), ("M", 0, 1), ("W", 1, 7), ("D", 1, 1)]
    private static let timeUnits: [Unit] = [("H", 2, 3_600_000), ("M", 2, 60_000), ("S", 2, 1000)]

    static func text(of bytes: [UInt8]) -> String? {
        guard bytes.count == 12 else { return nil }
        let parts: [Int] = [0, 4, 8].map { bytes[$0..<$0 + 4].reversed().reduce(0) { $0 << 8 | Int($1) } }
        return "P\(parts[0])M\(parts[1])DT\(parts[2] / 1000).\(String(parts[2] % 1000).zeroPadded(to: 3))S"
    }

    static func bytes(of text: String) -> [UInt8]? {
        var cursor: TextCursor = TextCursor(text)
        var parts: [Int] = [0, 0, 0]
        var units: ArraySlice<Unit> = dateUnits[...]
        var isTime: Bool = false
        guard cursor.take("P") else { return nil }
        repeat {
            if !isTime, cursor.take("T") {
                isTime = true
                units = timeUnits[...]
            }
            guard let count = cursor.number(digits: 1...10), let fraction = cursor.fraction(places: 3) else {
                return nil
            }
            units = units.drop { !cursor.take($0.letter) }
            guard let unit = units.popFirst(), fraction == 0 || unit.letter == "S" else { return nil }
            parts[unit.part] += count * unit.factor + fraction
        } while !cursor.isAtEnd
        guard parts.allSatisfy({ $0 <= UInt32.max }) else { return nil }
        return parts.flatMap { withUnsafeBytes(of: UInt32($0).littleEndian, Array.init) }
    }
}
