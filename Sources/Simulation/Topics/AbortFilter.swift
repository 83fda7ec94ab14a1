import CommitLog
import Records
import Vocabulary

/// Applies the aborted transactions of one fetch response, both as the Java consumer and as librdkafka do.
///
/// At an abort marker, Java drops all of the producer's entries that have begun, and librdkafka only the first.
struct AbortFilter {
    private let listed: [AbortedTransaction]
    private var java: [AbortedTransaction]
    private var librdkafka: [AbortedTransaction]

    init(_ aborted: [AbortedTransaction]) {
        listed = aborted
        java = aborted.sorted { $0.firstOffset < $1.firstOffset }
        librdkafka = java
    }

    mutating func passAbortMarker(_ header: BatchHeader) {
        java.removeAll { Self.covers($0, header) }
        if let first = librdkafka.firstIndex(where: { Self.covers($0, header) }) {
            librdkafka.remove(at: first)
        }
    }

    func skips(_ header: BatchHeader) throws(Violation) -> Bool {
        guard header.isTransactional else { return false }
        let isAborted = java.contains { Self.covers($0, header) }
        guard isAborted == librdkafka.contains(where: { Self.covers($0, header) }) else {
            throw Violation(
                "all clients read the same records",
                "only librdkafka skips the batch at \(header.baseOffset), given \(listed.map { "\($0.producerID) from \($0.firstOffset)" })"
            )
        }
        return isAborted
    }

    private static func covers(_ transaction: AbortedTransaction, _ header: BatchHeader) -> Bool {
        transaction.producerID == header.producerID && transaction.firstOffset.value <= header.lastOffset
    }
}
