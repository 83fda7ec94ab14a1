import Vocabulary

/// The acknowledgements that a `ShareClient` has not sent yet, and the results of those that have ended.
struct PendingAcknowledgements: Sendable {
    struct Entry: Sendable {
        let value: ShareAcknowledgement
        var deadline: Instant
        /// One lost lock fails all of a partition's acknowledgements, so they are then retried one by one.
        var goesAlone: Bool = false
        var lastError: ClientError?
    }

    private var entries: [Entry] = []
    private var results: [ShareClient.Result] = []

    var isEmpty: Bool { entries.isEmpty }
    var partitions: [SharePartitionID] { entries.map(\.value.partition) }
    var nextDeadline: Instant? { entries.lazy.map(\.deadline).min() }

    /// Replaces a renewal of the same records that has not been sent.
    mutating func add(_ value: ShareAcknowledgement, deadline: Instant) {
        if !value.kind.changesCount {
            entries.removeAll { $0.value.kind == .renew && Self.overlap($0.value, value) }
        }
        entries.append(Entry(value: value, deadline: deadline))
    }

    mutating func limitDeadlines(to limit: Instant) {
        for index in entries.indices { entries[index].deadline = min(entries[index].deadline, limit) }
    }

    /// What one request to a leader can carry, in the order that the protocol requires.
    mutating func take(where isLed: (SharePartitionID) -> Bool) -> [Entry] {
        if entries.isEmpty { return [] }
        var (taken, kept): ([Entry], [Entry]) = ([], [])
        let sorted = entries.sorted {
            ($0.value.partition, $0.value.offsets.lowerBound) < (
                $1.value.partition, $1.value.offsets.lowerBound
            )
        }
        // A refund must precede its record's release, and a broker that refuses it must not refuse anything else.
        let counting = Set(entries.lazy.filter(\.value.kind.changesCount).map(\.value.partition))
        for entry in sorted {
            if !entry.value.kind.changesCount, counting.contains(entry.value.partition) {
                kept.append(entry)
                continue
            }
            let previous = taken.last.flatMap { $0.value.partition == entry.value.partition ? $0 : nil }
            let fits = previous.map {
                !$0.goesAlone && !entry.goesAlone && !Self.overlap($0.value, entry.value)
            }
            if fits != false, isLed(entry.value.partition) { taken.append(entry) } else { kept.append(entry) }
        }
        entries = kept
        return taken
    }

    /// Ends or requeues what one request carried for one partition.
    mutating func complete(_ sent: [Entry], error: ClientError?) {
        for var entry in sent {
            entry.lastError = error
            if case .broker(.invalidRecordState, _) = error, sent.count > 1 {
                entry.goesAlone = true
            } else if error?.endsShareRequestOnly != true {
                results.append((entry.value, error))
                continue
            }
            let isReplaced =
                entry.value.kind == .renew
                && entries.contains { !$0.value.kind.changesCount && Self.overlap($0.value, entry.value) }
            if !isReplaced { entries.append(entry) }
        }
    }

    /// An acknowledgement of an earlier delivery must not apply to a new lock on the same record.
    mutating func discard(supersededBy delivery: ShareDelivery) {
        end(with: .broker(.invalidRecordState, nil)) { entry in
            entry.value.kind != .refund && entry.value.partition == delivery.partition
                && delivery.acquired.contains { $0.offsets.overlaps(entry.value.offsets) }
        }
    }

    /// Ends those whose time is over, or whose topic was deleted.
    mutating func expire(at now: Instant, view: ClusterView) {
        end(with: nil) { $0.deadline <= now }
        end(with: .broker(.unknownTopicId, nil)) { view.name(of: $0.value.partition.topic) == nil }
    }

    mutating func takeResults() -> [ShareClient.Result] {
        defer { results = [] }
        return results
    }

    private mutating func end(with error: ClientError?, where hasEnded: (Entry) -> Bool) {
        guard entries.contains(where: hasEnded) else { return }
        results += entries.filter(hasEnded).map { ($0.value, error ?? $0.lastError ?? .timedOut) }
        entries.removeAll(where: hasEnded)
    }

    private static func overlap(_ a: ShareAcknowledgement, _ b: ShareAcknowledgement) -> Bool {
        a.partition == b.partition && a.offsets.overlaps(b.offsets)
    }
}

extension ClientError {
    /// Whether a share request may succeed later, in a new session or at another leader.
    var endsShareRequestOnly: Bool {
        guard case .broker(let code, _) = self else { return isRetriable }
        return code.isRetriable
            || [
                .shareSessionNotFound, .invalidShareSessionEpoch, .shareSessionLimitReached,
                .fencedStateEpoch,
            ]
            .contains(code)
    }
}
