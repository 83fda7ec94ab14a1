import Vocabulary

/// A copy of a consumer's fetch session, on its way to another loop.
struct MovedFetchSession: Sendable {
    private struct Entry {
        let partition: FetchRequestFrame.Partition
        let lastResponse: (highWatermark: Offset, startOffset: Offset, hadError: Bool)
    }

    let usesIDs: Bool
    private let nextEpoch: Int32
    private let entries: [Entry]

    init(_ session: FetchSession) {
        (usesIDs, nextEpoch) = (session.usesIDs, session.nextEpoch)
        entries = session.set.entries.compactMap { entry -> Entry? in
            guard let entry else { return nil }
            return Entry(
                partition: FetchRequestFrame.Partition(
                    topic: entry.topic, index: entry.index, currentLeaderEpoch: entry.currentLeaderEpoch,
                    fetchOffset: entry.fetchOffset, lastFetchedEpoch: entry.lastFetchedEpoch,
                    maxBytes: entry.maxBytes),
                lastResponse: (entry.toldHighWatermark, entry.toldStartOffset, entry.toldError))
        }
    }

    func restore(into session: FetchSession) {
        session.nextEpoch = nextEpoch
        for entry in entries {
            let slot = session.set.set(entry.partition)
            session.set[slot].toldHighWatermark = entry.lastResponse.highWatermark
            session.set[slot].toldStartOffset = entry.lastResponse.startOffset
            session.set[slot].toldError = entry.lastResponse.hadError
        }
    }
}
