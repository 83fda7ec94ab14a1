import Vocabulary

/// What a leader remembers about its partition's packs, to tell the deletions that concern them from those that do not.
struct PackHistory {
    /// Any tail that keeps a pack with records before this offset is due for its merge.
    private(set) var releasedEnd: Offset = 0
    private var sample: (end: Offset, time: Instant)?
    private var deletionTime: Instant?

    mutating func observe(uploadedEnd: Offset, at now: Instant, tailMs: Int64) {
        if let sample, now.milliseconds(since: sample.time) < tailMs { return }
        (releasedEnd, sample) = (sample?.end ?? 0, (uploadedEnd, now))
    }

    /// For a deletion that forces the merge of every tail that shares a pack with this one.
    mutating func noteDeletion(at now: Instant) { deletionTime = now }

    /// Such deletions tend to repeat.
    func allowsPacking(at now: Instant, tailMs: Int64) -> Bool {
        deletionTime.map { now.milliseconds(since: $0) >= tailMs } ?? true
    }
}
