import Client
import Metadata
import Vocabulary
import Wire

/// A follower's Fetch request: Kafka's, and what it has on stable storage in a tagged field of ours.
struct ReplicaFetchCall: ClientCall {
    struct Entry {
        let partition: TopicIDPartition
        let leaderEpoch: LeaderEpoch
        /// From where on records are wanted; nil: as the session knows.
        let fetchOffset: Offset?
        let lastFetchedEpoch: LeaderEpoch
        let startOffset: Offset
        let durable: Offset
        /// What the leader sent from there on makes no sense.
        let isSuspect: Bool
        var stream: FetchContinuation?
    }

    let replica: BrokerID
    let replicaEpoch: Int64
    let sessionID: Int32
    let sessionEpoch: Int32
    /// By topic.
    let entries: [Entry]
    let forgotten: [TopicIDPartition]
    let limits: Limits
    /// After a response without an error, the connection carries a replication stream.
    var opensStream = false

    struct Limits {
        var waitMs: Int32 = 500
        var bytesMax: Int32 = Int32(FetchWindow.bytesMax)
        var partitionBytesMax: Int32 = 1 << 20
    }

    private static let (durableTag, suspectTag) = (ReplicaFetchTag.durable, ReplicaFetchTag.suspect)
    private static let tagsSize = uvarintSize(1) + taggedFieldSize(durableTag, byteCount: 8)
    private static let replicaStateTag: UInt32 = 1

    var apiKey: Int16 { 1 }
    var flexibleFrom: Int16 { 12 }
    /// All brokers of a cluster are ours.
    var versions: ClosedRange<Int16> { 17...17 }

    func bodySize(version: Int16) -> Int {
        var size = 4 + 4 + 4 + 1 + 4 + 4
        size += listSize(entries.map(\.partition), each: 4 + 4 + 8 + 4 + 8 + 4 + Self.tagsSize)
        size += entries.count { $0.isSuspect } * taggedFieldSize(Self.suspectTag, byteCount: 0)
        size += entries.count { $0.stream != nil } * taggedFieldSize(ReplicaFetchTag.stream, byteCount: 1)
        size += listSize(forgotten, each: 4)
        size += stringSize("", flexible: true)
        size += uvarintSize(1) + taggedFieldSize(Self.replicaStateTag, byteCount: 13)
        return size + (opensStream ? taggedFieldSize(ReplicaFetchTag.opensStream, byteCount: 0) : 0)
    }

    private func listSize(_ partitions: [TopicIDPartition], each: Int) -> Int {
        let runs = Self.runs(partitions)
        return runs.reduce(countSize(runs.count, flexible: true)) {
            $0 + 16 + countSize($1.count, flexible: true) + $1.count * each + 1
        }
    }

    func writeBody(_ out: UnsafeMutableRawBufferPointer, _ at: inout Int, version: Int16) {
        writeInt32(limits.waitMs, out, &at)
        writeInt32(1, out, &at)  // `minBytes`
        writeInt32(limits.bytesMax, out, &at)
        writeInt8(0, out, &at)
        writeInt32(sessionID, out, &at)
        writeInt32(sessionEpoch, out, &at)
        let runs = Self.runs(entries.map(\.partition))
        writeCount(runs.count, out, &at, flexible: true)
        for run in runs {
            writeUUID(entries[run.lowerBound].partition.topic, out, &at)
            writeCount(run.count, out, &at, flexible: true)
            for entry in entries[run] { write(entry, out, &at) }
            writeUVarint(0, out, &at)
        }
        let gone = Self.runs(forgotten)
        writeCount(gone.count, out, &at, flexible: true)
        for run in gone {
            writeUUID(forgotten[run.lowerBound].topic, out, &at)
            writeCount(run.count, out, &at, flexible: true)
            for key in forgotten[run] { writeInt32(key.partition, out, &at) }
            writeUVarint(0, out, &at)
        }
        writeString("", out, &at, flexible: true)
        writeUVarint(opensStream ? 2 : 1, out, &at)
        writeTag(Self.replicaStateTag, byteCount: 13, out, &at)
        writeInt32(replica.value, out, &at)
        writeInt64(replicaEpoch, out, &at)
        writeUVarint(0, out, &at)
        if opensStream { writeTag(ReplicaFetchTag.opensStream, byteCount: 0, out, &at) }
    }

    private func write(_ entry: Entry, _ out: UnsafeMutableRawBufferPointer, _ at: inout Int) {
        writeInt32(entry.partition.partition, out, &at)
        writeInt32(entry.leaderEpoch.value, out, &at)
        writeInt64(entry.fetchOffset?.value ?? -1, out, &at)
        writeInt32(entry.lastFetchedEpoch.value, out, &at)
        writeInt64(entry.startOffset.value, out, &at)
        writeInt32(limits.partitionBytesMax, out, &at)
        writeUVarint((entry.isSuspect ? 2 : 1) + (entry.stream == nil ? 0 : 1), out, &at)
        writeTag(Self.durableTag, byteCount: 8, out, &at)
        writeInt64(entry.durable.value, out, &at)
        if entry.isSuspect { writeTag(Self.suspectTag, byteCount: 0, out, &at) }
        if let stream = entry.stream {
            writeTag(ReplicaFetchTag.stream, byteCount: 1, out, &at)
            writeInt8(stream.rawValue, out, &at)
        }
    }

    /// Neighbours of one topic.
    private static func runs(_ partitions: [TopicIDPartition]) -> [Range<Int>] {
        var runs: [Range<Int>] = []
        for (index, key) in partitions.enumerated() {
            if let last = runs.last, partitions[last.lowerBound].topic == key.topic {
                runs[runs.count - 1] = last.lowerBound..<index + 1
            } else {
                runs.append(index..<index + 1)
            }
        }
        return runs
    }
}

/// Needletail's tags in a partition's entry of a Fetch request. Kafka numbers its own from 0, and skips unknown ones.
package enum ReplicaFetchTag {
    package static let durable: UInt32 = 10_000
    package static let suspect: UInt32 = 10_001
    package static let stream: UInt32 = 10_002
    /// Of the whole request.
    package static let opensStream: UInt32 = 10_003
}

/// Lets a leader continue where its last response ended, before the follower has received that response.
package enum FetchContinuation: Int8 {
    /// Send from the fetch offset, and continue.
    case start
    /// The fetch offset only reports the follower's log end.
    case progress
    /// Send nothing until the next fetch offset. The entry reports nothing.
    case stop
}
