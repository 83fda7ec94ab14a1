package import Admin
import ClientRuntime
import JSONValues
package import Vocabulary

/// The argument of a reset's `--to`. Two spellings are valid offsets, but probably mean something else.
package struct ResetPosition {
    /// September 2001, as a Unix time in milliseconds.
    private static let timeMin: Int64 = 1_000_000_000_000

    package let position: LogPosition
    private let text: String

    package init(argument: String) throws {
        (position, text) = (try LogPosition(argument: argument), argument)
    }

    /// Refuses a probable mistake, which would skip or repeat records.
    /// - Parameter shiftOption: the command's option for a relative move, if it has one.
    package func check(against located: [LocatedOffset], shiftOption: String?) throws {
        guard case .offset(let offset) = position else { return }
        if text.hasPrefix("+") {
            let advice = shiftOption.map { "; to move forward by \(offset), use \($0) \(offset)" } ?? ""
            throw Failure.failed(
                "--to \(text) is not a relative move; for offset \(offset), use --to \(offset)\(advice)")
        }
        if offset >= Self.timeMin, located.contains(where: { offset > $0.end }) {
            throw Failure.failed(
                "--to \(text) is an offset after the end of the log, and would skip every record; "
                    + "for \(utcText(milliseconds: offset)), use --to time:\(text)")
        }
    }

    package static func show(
        _ changes: [(place: TopicPartition, from: Int64?, to: Int64)], of name: String, dryRun: Bool,
        json: Bool
    ) {
        guard json else {
            let rows = changes.map { [$0.topic, "\($0.partition)", $1.map(String.init) ?? "-", "\($2)"] }
            return printTable([["topic", "partition", "from", "to"]] + rows)
        }
        for (place, from, to) in changes {
            print(
                JSON.object([
                    ("group", .string(name)), ("topic", .string(place.topic)),
                    ("partition", .int(Int64(place.partition))), ("from", from.map(JSON.int) ?? .null),
                    ("to", .int(to)), ("done", .bool(!dryRun)),
                ]))
        }
    }
}
