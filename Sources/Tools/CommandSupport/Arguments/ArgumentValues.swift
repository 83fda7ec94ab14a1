import ArgumentParser
package import Records
import Vocabulary

/// `1024`, `1KiB`, `256KiB`, `1MiB`, `1kB`, `1MB`.
package struct ByteSize: ExpressibleByArgument {
    package static let unitNames: String = "B, kB, MB, GB, TB, KiB, MiB, GiB and TiB"

    package let bytes: Int

    package init(_ bytes: Int) { self.bytes = bytes }

    package init?(argument: String) {
        let units: [(String, Int)] = [
            ("TiB", 1 << 40), ("TB", 1_000_000_000_000), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10),
            ("GB", 1_000_000_000), ("MB", 1_000_000),
            ("kB", 1_000), ("KB", 1_000),
            ("B", 1), ("", 1),
        ]
        guard let (unit, factor) = units.first(where: { argument.hasSuffix($0.0) }),
            let number = Double(argument.dropLast(unit.count)), number >= 0, number * Double(factor) < 1e15
        else { return nil }
        bytes = Int(number * Double(factor))
    }

    package var defaultValueDescription: String {
        if bytes >= 1 << 20, bytes % (1 << 20) == 0 { return "\(bytes >> 20)MiB" }
        return bytes >= 1 << 10 && bytes % (1 << 10) == 0 ? "\(bytes >> 10)KiB" : "\(bytes)"
    }
}

/// `10`, `10s`, `500ms`, `2m`, `3h`, `7d`.
package struct TimeSpan: ExpressibleByArgument {
    package static let unitNames: String = "ms, s, m, h and d"

    private static let units: [(name: String, ms: Int64)] = [
        ("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000),
    ]

    package let milliseconds: Int64

    package init(milliseconds: Int64) { self.milliseconds = milliseconds }

    package init?(argument: String) {
        guard let (unit, ms) = (Self.units + [("", 1_000)]).first(where: { argument.hasSuffix($0.0) }),
            case let factor = Double(ms),
            let number = Double(argument.dropLast(unit.count)), number >= 0, number * factor < 1e12
        else { return nil }
        milliseconds = Int64(number * factor)
    }

    package var defaultValueDescription: String {
        guard milliseconds != 0, let unit = Self.units.last(where: { milliseconds % $0.ms == 0 }) else {
            return "0s"
        }
        return "\(milliseconds / unit.ms)\(unit.name)"
    }
}

/// `name=value`, as in `--header`.
package struct NameAndValue: ExpressibleByArgument {
    package let name: String
    package let value: String

    package init?(argument: String) {
        let parts = argument.exact.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, !parts[0].isEmpty else { return nil }
        (name, value) = (parts[0], parts[1])
    }
}

/// `host:port`, as in `--endpoint`.
package struct HostAndPort: ExpressibleByArgument {
    package let host: String
    package let port: UInt16

    package init?(argument: String) {
        guard let colon = argument.lastIndex(of: ":"),
            let port = UInt16(argument[argument.index(after: colon)...]), port > 0
        else { return nil }
        self.port = port
        host = String(argument[..<colon].drop { $0 == "[" }.prefix { $0 != "]" })
        if host.isEmpty { return nil }
    }
}

package enum Acks: String, ExpressibleByArgument, CaseIterable {
    case all, one = "1", none = "0"
    package var number: Int16 { [.all: -1, .one: 1, .none: 0][self]! }
}

/// A codec's name on the command line.
package enum Compression: String, ExpressibleByArgument, CaseIterable {
    case none, gzip, snappy, lz4, zstd

    package var codec: Codec { Codec(name: rawValue) ?? .none }
}
