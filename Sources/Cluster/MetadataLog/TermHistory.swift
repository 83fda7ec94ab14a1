package import Consensus
package import Vocabulary

/// Where and when the latest terms of a metadata log began. Snapshots keep it, so it outlives the entries.
///
/// Raft identifies an entry by its offset and term. A voter that was rolled back unnoticed can help to elect a second
/// leader for a term, so replicas also compare the timestamps of the terms' first entries.
package struct TermHistory: Equatable {
    private struct Start: Equatable {
        let term: LeaderEpoch
        let offset: Offset
        let timestamp: Timestamp
    }

    /// 5 KiB in a hello.
    static let termsMax: Int = 256

    /// In log order. No term after the first is missing.
    private var starts: [Start] = []

    package init() {}

    var isEmpty: Bool { starts.isEmpty }

    /// To be called for every entry, in log order.
    package mutating func append(_ logged: LoggedEntry) {
        guard logged.term != starts.last?.term else { return }
        if isEmpty {
            // A snapshot without a history may end in the middle of a term.
            guard case .leaderChange = logged.entry else { return }
        }
        starts.append(Start(term: logged.term, offset: logged.offset, timestamp: logged.timestamp))
        if starts.count > Self.termsMax { starts.removeFirst() }
    }

    func prefix(below end: Offset) -> TermHistory {
        var history = self
        history.starts.removeAll { $0.offset >= end }
        return history
    }

    /// Whether two elections were won in one term.
    package func reusesTerm(of other: TermHistory) -> Bool {
        let own = Dictionary(starts.map { ($0.term, $0) }, uniquingKeysWith: { first, _ in first })
        return other.starts.contains { own[$0.term, default: $0] != $0 }
    }

    /// Whether this log, which must reach that offset, is known to have another term there.
    package func contradicts(_ position: LogPosition) -> Bool {
        guard let start = starts.last(where: { $0.offset < position.end }) else { return false }
        return start.term != position.term
    }

    package func encode(to out: inout FieldWriter) {
        out.put(starts) { out, start in
            out.put(start.term)
            out.put(start.offset)
            out.put(start.timestamp.milliseconds)
        }
    }

    package init(from input: inout FieldReader) throws(FieldError) {
        starts = try input.array(itemBytesMin: 20) { input throws(FieldError) in
            Start(
                term: try input.term(), offset: try input.offset(),
                timestamp: Timestamp(milliseconds: try input.integer(Int64.self)))
        }
    }
}
