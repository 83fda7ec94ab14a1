package import Vocabulary

/// An entry that the leader has decided and not put in the log yet.
package struct Proposal {
    let entry: QuorumEntry
    let encoded: [UInt8]
    let timestamp: Timestamp
    /// It is the first of a command's, or of a part that may be committed alone: a batch may begin with it.
    let mayBeginBatch: Bool

    init(_ entry: QuorumEntry, at timestamp: Timestamp, mayBeginBatch: Bool = true) {
        self.entry = entry
        self.timestamp = timestamp
        self.mayBeginBatch = mayBeginBatch
        encoded = entry.encode()
    }
}

/// What the leader decides in a turn. It goes to the log at the turn's end: whole commands, as many in a batch as keep it small.
package struct Proposals {
    private var list: [Proposal] = []
    private var isCommandNew = true

    /// Batches have no more bytes than this, unless one command alone comes to more.
    static let batchBytesMax = 1 << 20

    package init() {}

    package var count: Int { list.count }

    /// What is added from here on need not be committed together with what was before.
    package mutating func beginCommand() { isCommandNew = true }

    package mutating func add(_ entry: QuorumEntry, at now: Timestamp) {
        list.append(Proposal(entry, at: now, mayBeginBatch: isCommandNew))
        isCommandNew = false
    }

    package mutating func takeBatches() -> [ArraySlice<Proposal>] {
        var batches: [ArraySlice<Proposal>] = []
        var start = 0  // Of the batch.
        var command = 0
        var (batchBytes, commandBytes) = (0, 0)
        for (index, proposal) in list.enumerated() {
            if proposal.mayBeginBatch { (command, commandBytes) = (index, 0) }
            batchBytes += proposal.encoded.count
            commandBytes += proposal.encoded.count
            if batchBytes > Self.batchBytesMax, command > start {
                batches.append(list[start..<command])
                (start, batchBytes) = (command, commandBytes)
            }
        }
        if start < list.count { batches.append(list[start...]) }
        list = []
        return batches
    }
}
