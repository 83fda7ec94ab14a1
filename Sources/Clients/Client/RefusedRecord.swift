import Vocabulary

/// A record that its topic does not accept, though it accepts others.
package struct RefusedRecord: Sendable {
    package let id: Int
    package let isTooLarge: Bool
    private let error: ClientError

    /// - Throws: an error that is not the fault of the report's records.
    package static func all(in report: Producer.Report) throws(ClientError) -> [RefusedRecord] {
        guard let error = report.error else { return [] }
        guard case .broker(let code, _) = error else { throw error }
        let isTooLarge = code == .messageTooLarge || code == .recordListTooLarge
        guard isTooLarge || report.ids.count == 1 && (code == .invalidRecord || code == .invalidTimestamp)
        else { throw error }
        return report.ids.map { RefusedRecord(id: $0, isTooLarge: isTooLarge, error: error) }
    }

    /// Continues a sentence about the record.
    package func reason(in topic: String) -> String {
        isTooLarge ? "exceeds max.message.bytes of \(topic)" : "is refused by \(topic): \(error)"
    }
}
