/// The records at the start of one partition that a rule of the user's may have removed.
struct PermittedLoss {
    /// The highest offset of any DeleteRecords request, and of a confirmed one.
    private(set) var requestedStart: Int64 = 0
    private(set) var acknowledgedStart: Int64 = 0
    /// The operator has given up the uploaded records before this offset.
    var givenUpEnd: Int64 = 0
    private var previousGivenUpEnd: Int64 = 0
    private var trims: [(offset: Int64, sentAtMs: Int64, isConfirmed: Bool)] = []
    /// The shortest that the topic has had.
    private var retentionMs: Int64?
    private(set) var hasRetentionChanged: Bool = false
    /// It can remove any record. The audit checks how many bytes are left.
    var hasSizeLimit: Bool

    init(_ spec: TopicSpec) {
        hasSizeLimit = spec.retentionBytes >= 0
        if spec.retentionMs >= 0 { willRetain(forMs: spec.retentionMs) }
    }

    var trimCount: Int { trims.count }
    /// No record before this offset needs to exist.
    var start: Int64 { max(requestedStart, givenUpEnd) }
    var isPossible: Bool { hasSizeLimit || retentionMs != nil || start > 0 }

    mutating func willRetain(forMs ms: Int64) {
        if retentionMs ?? ms != ms { hasRetentionChanged = true }
        retentionMs = min(retentionMs ?? ms, ms)
    }

    mutating func willTrim(before offset: Int64, atMs time: Int64) {
        requestedStart = max(requestedStart, offset)
        trims.append((offset, time, false))
    }

    mutating func didTrim(before offset: Int64, newStart: Int64) {
        if let index = trims.lastIndex(where: { $0.offset == offset }) { trims[index].isConfirmed = true }
        // What was given up with the bucket differs between the replicas.
        acknowledgedStart = max(acknowledgedStart, offset, givenUpEnd > 0 ? 0 : newStart)
    }

    /// An unknown number of uploaded records.
    mutating func willGiveUp() { (previousGivenUpEnd, givenUpEnd) = (givenUpEnd, .max) }

    /// The request has had no effect.
    mutating func cancelGivingUp() { givenUpEnd = previousGivenUpEnd }

    /// What has been applied to a deleted topic permits nothing in its successor.
    mutating func forgetConfirmed() {
        trims.removeAll(where: \.isConfirmed)
        requestedStart = trims.map(\.offset).max() ?? 0
        if givenUpEnd != .max { givenUpEnd = 0 }
    }

    /// The log start offset may go back, because the storage that knew it was damaged or deleted.
    mutating func forgetAcknowledgements() { acknowledgedStart = 0 }

    /// - Parameter ageMs: nil if no client has seen a record at the offset.
    func covers(_ offset: Int64, ageMs: Int64?) -> Bool {
        offset < requestedStart || coversWithoutTrim(offset, ageMs: ageMs)
    }

    func coversWithoutTrim(_ offset: Int64, ageMs: Int64?) -> Bool {
        hasSizeLimit || offset < givenUpEnd || retentionMs.map { ageMs ?? .max >= $0 } ?? false
    }

    /// When the first request was sent that deletes the record.
    func firstTrimMs(of offset: Int64) -> Int64? { trims.first { $0.offset > offset }?.sentAtMs }
}
