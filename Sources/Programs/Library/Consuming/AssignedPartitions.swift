import Client
import Records
import Vocabulary

/// A consumer's partitions, with their positions and fetched records. It does no I/O, and `RecordBuffer` locks it.
struct AssignedPartitions {
    /// The serial tells one assignment of a partition from the next.
    typealias Positions = [TopicPartition: (offset: Int64, serial: Int)]

    private final class Slot {
        let place: TopicPartition
        var serial: Int
        /// Of the next record to return.
        var position: ReadStart?
        /// If the group has a committed offset, that replaces `position`.
        var awaitsCommitted: Bool
        var committed: Int64?
        /// The first returned record that is not committed, and the first that is not processed.
        var firstUncommitted: Int64?
        var firstHeld: Int64?
        var isRevoked: Bool = false
        /// The application has chosen the offset, and no fetch has confirmed it.
        var isSought: Bool = false

        init(_ place: TopicPartition, serial: Int, awaitsCommitted: Bool) {
            (self.place, self.serial, self.awaitsCommitted) = (place, serial, awaitsCommitted)
        }

        var offset: Int64? {
            if case .offset(let offset) = position, !awaitsCommitted { offset.value } else { nil }
        }
    }

    private static let bufferedBytesMax: Int = 4 << 20

    let hasGroup: Bool
    var member: (id: String, epoch: Int32) = ("", -1)
    /// The application's output from those records must not be committed.
    private(set) var hasDroppedUncommitted: Bool = false
    /// Their partitions, until those return records again.
    private var dropped: Set<TopicPartition> = []
    private let start: ReadStart
    private var slots: [TopicPartition: Slot] = [:]
    private var lastSerial: Int = 0
    private var paused: Set<TopicPartition> = []
    private var seeks: [TopicPartition: ReadStart] = [:]
    /// Where `start` led. A rebalance before the first commit must not move `latest` on.
    private var firstOffsets: [TopicPartition: ReadStart] = [:]
    /// Of the topics that the positions refer to.
    private(set) var topicIDs: [String: TopicID] = [:]
    private var firstPartitionCounts: [String: Int] = [:]
    /// The fetcher has yet to restart or stop these, and its records of them are outdated.
    private var changed: Set<TopicPartition> = []
    private var chunks: ArraySlice<FetchedChunk> = []
    private var bufferedBytes: Int = 0
    private var hasMadeRoom: Bool = false
    private var decoded: [ConsumerRecord] = []
    private var decodedIndex: Int = 0
    private var decodedFrom: (slot: Slot, end: Offset)?
    private var held: Slot?

    init(start: ReadStart, hasGroup: Bool) { (self.start, self.hasGroup) = (start, hasGroup) }

    var places: [TopicPartition] { Array(slots.keys) }

    // MARK: - For the application

    /// Marks the last records as processed, and returns the next.
    mutating func take<Records>(atMost count: Int, _ copy: ([ConsumerRecord], Range<Int>) -> Records) throws
        -> Records?
    {
        held.take()?.firstHeld = nil
        while decodedIndex == decoded.count { guard try decode(wanting: count) else { return nil } }
        guard let (slot, end) = decodedFrom else { return nil }
        let range = decodedIndex..<decodedIndex + min(count, decoded.count - decodedIndex)
        let first = decoded[decodedIndex].offset
        (held, decodedIndex) = (slot, range.upperBound)
        (slot.firstHeld, slot.firstUncommitted) = (first, slot.firstUncommitted ?? first)
        slot.position = .offset(decodedIndex < decoded.count ? Offset(decoded[decodedIndex].offset) : end)
        return copy(decoded, range)
    }

    /// Joins the chunks of one partition, or a reader that is behind would get each small fetch alone.
    private mutating func decode(wanting count: Int) throws -> Bool {
        decoded.removeAll(keepingCapacity: true)
        decodedIndex = 0
        guard let place = chunks.first?.place, let slot = slots[place] else { return false }
        dropped.remove(place)
        while decoded.count < count, let index = chunks.firstIndex(where: { $0.place == place }) {
            guard
                try decode(
                    index == chunks.startIndex ? chunks.removeFirst() : chunks.remove(at: index), of: slot)
            else { break }
        }
        if chunks.isEmpty || chunks.startIndex > chunks.count { chunks = Array(chunks)[...] }
        return true
    }

    /// - Returns: false if the chunk is damaged.
    private mutating func decode(_ chunk: FetchedChunk, of slot: Slot) throws -> Bool {
        (hasMadeRoom, bufferedBytes, decodedFrom) = (
            hasMadeRoom || !hasRoom, bufferedBytes - chunk.bytes.count, (slot, chunk.next)
        )
        let partition = Partition(chunk.place)
        do {
            try chunk.forEachRecord { record, payload in
                decoded.append(ConsumerRecord(record, in: payload, of: partition))
                return true
            }
        } catch {
            guard let last = decoded.last?.offset else {
                restart(chunk.place)
                throw NeedletailError(
                    .refused, "\(partition): the records from offset \(chunk.from) cannot be read: \(error)")
            }
            // The records before the damage are returned first.
            decodedFrom = (slot, Offset(last + 1))
            chunks.insert(
                FetchedChunk(
                    place: chunk.place, bytes: chunk.bytes, from: Offset(last + 1), before: nil,
                    highWatermark: 0, aborted: chunk.aborted), at: chunks.startIndex)
            bufferedBytes += chunk.bytes.count
            return false
        }
        if decoded.isEmpty { slot.position = .offset(chunk.next) }
        return true
    }

    mutating func seek(_ place: TopicPartition, to position: ReadStart) {
        guard let slot = slots[place] else { return seeks[place] = position }
        (slot.position, slot.awaitsCommitted, slot.isSought, slot.firstHeld) = (position, false, true, nil)
        restart(place)
    }

    /// A partition whose seek has no offset yet.
    var unresolvedSeek: TopicPartition? {
        slots.values.first { slot in
            if case .offset = slot.position { false } else { slot.isSought && !slot.isRevoked }
        }?.place
    }

    mutating func setPaused(_ isPaused: Bool, _ places: [TopicPartition]) {
        for place in places where isPaused ? paused.insert(place).inserted : paused.remove(place) != nil {
            restart(place)
        }
    }

    /// - Returns: whether returned records can no longer be committed.
    mutating func takeLoss() -> Bool {
        hasDroppedUncommitted = false
        return !exchange(&dropped, with: []).isEmpty
    }

    /// After a failed transaction, which may have committed nevertheless.
    mutating func rewind() {
        _ = takeLoss()
        for slot in slots.values {
            guard let first = slot.firstUncommitted.take() else { continue }
            (slot.position, slot.awaitsCommitted, slot.firstHeld) = (.offset(Offset(first)), true, nil)
            restart(slot.place)
        }
    }

    // MARK: - For the group

    var hasRevoked: Bool { slots.values.contains(where: \.isRevoked) }
    var holdsRevoked: Bool { held?.isRevoked == true && slots[held!.place] === held }
    var awaitingCommitted: [TopicPartition] {
        slots.values.filter { $0.awaitsCommitted && !$0.isRevoked }.map(\.place)
    }

    /// The other partitions return no more records, and stay until `dropRevoked`.
    mutating func assign(_ places: Set<TopicPartition>) {
        for slot in slots.values where slot.isRevoked == places.contains(slot.place) {
            slot.isRevoked.toggle()
            restart(slot.place)
        }
        for place in places where slots[place] == nil {
            lastSerial += 1
            slots[place] = Slot(place, serial: lastSerial, awaitsCommitted: hasGroup)
            changed.insert(place)
            if let position = seeks.removeValue(forKey: place) { seek(place, to: position) }
        }
    }

    mutating func dropRevoked() {
        for slot in slots.values where slot.isRevoked {
            if slot.firstUncommitted != nil {
                hasDroppedUncommitted = true
                dropped.insert(slot.place)
            }
            slots[slot.place] = nil
        }
    }

    mutating func resolve(_ places: [TopicPartition], committed: [TopicPartition: Int64]) {
        for case let slot? in places.map({ slots[$0] }) where slot.awaitsCommitted {
            // If the offset is unchanged, a rewind keeps the effect of a seek.
            if let offset = committed[slot.place], offset != slot.committed || slot.position == nil {
                slot.position = .offset(Offset(offset))
            }
            (slot.committed, slot.awaitsCommitted) = (committed[slot.place], false)
            changed.insert(slot.place)
        }
    }

    func uncommitted(includesHeld: Bool) -> Positions {
        slots.compactMapValues { slot in
            if slot.isSought, !includesHeld { return nil }
            let offset = includesHeld ? slot.offset : slot.firstHeld ?? slot.offset
            return offset == slot.committed && slot.firstUncommitted == nil
                ? nil : offset.map { ($0, slot.serial) }
        }
    }

    func stillAssigned(_ positions: Positions) -> [TopicPartition: Int64] {
        positions.filter { slots[$0]?.serial == $1.serial }.mapValues(\.offset)
    }

    mutating func didCommit(_ offsets: [TopicPartition: Int64]) {
        for (place, offset) in offsets {
            guard let slot = slots[place] else { continue }
            (slot.committed, slot.firstHeld) = (
                offset, slot.firstHeld.map { max($0, min(offset, slot.offset ?? $0)) }
            )
            slot.firstUncommitted = slot.offset ?? offset > offset ? offset : nil
        }
    }

    // MARK: - For the fetcher

    var hasRoom: Bool { bufferedBytes < Self.bufferedBytesMax }
    var hasChunks: Bool { !chunks.isEmpty }

    mutating func takeNeedForFetcher() -> Bool { exchange(&hasMadeRoom, with: false) || !changed.isEmpty }

    /// - Returns: nil for a partition that must not be fetched.
    mutating func takeChanges() -> [(place: TopicPartition, start: ReadStart?)] {
        exchange(&changed, with: []).map { place in
            guard let slot = slots[place], !slot.awaitsCommitted, !slot.isRevoked else { return (place, nil) }
            let isAdded = place.partition >= firstPartitionCounts[place.topic] ?? .max
            // A paused partition is fetched until its position is an offset, or `latest` would move on.
            return (
                place,
                paused.contains(place) && slot.offset != nil
                    ? nil : slot.position ?? firstOffsets[place] ?? (isAdded ? .beginning : start)
            )
        }
    }

    mutating func notePartitionCount(_ count: Int, of topic: String) {
        firstPartitionCounts[topic] = firstPartitionCounts[topic] ?? count
    }

    /// A re-created topic starts at its own committed offsets, or at its oldest record.
    mutating func noteID(_ id: TopicID, of topic: String) {
        guard topicIDs.updateValue(id, forKey: topic) != nil else { return }
        (firstPartitionCounts[topic], firstOffsets) = (0, firstOffsets.filter { $0.key.topic != topic })
        lastSerial += 1
        for slot in slots.values where slot.place.topic == topic {
            (slot.serial, slot.position, slot.awaitsCommitted, slot.isSought) = (
                lastSerial, nil, hasGroup, false
            )
            (slot.committed, slot.firstUncommitted, slot.firstHeld) = (nil, nil, nil)
            restart(slot.place)
        }
    }

    /// The fetcher has looked up where the partition starts.
    mutating func didLocate(_ place: TopicPartition, at offset: Offset) {
        guard let slot = slots[place], slot.offset == nil, !changed.contains(place) else { return }
        if slot.position == nil { firstOffsets[place] = .offset(offset) }
        (slot.position, slot.isSought) = (.offset(offset), false)
        if paused.contains(place) { changed.insert(place) }
    }

    mutating func add(_ chunk: FetchedChunk) {
        didLocate(chunk.place, at: chunk.from)
        guard let slot = slots[chunk.place], !changed.contains(chunk.place) else { return }
        chunks.append(chunk)
        (slot.isSought, bufferedBytes) = (false, bufferedBytes + chunk.bytes.count)
    }

    mutating func truncate(_ place: TopicPartition, to end: Offset) {
        guard isCurrent(place), let offset = slots[place]?.offset else { return }
        if offset > end.value { seek(place, to: .offset(end)) } else { restart(place) }
    }

    func isCurrent(_ place: TopicPartition) -> Bool { !changed.contains(place) }
    func hasProcessed(_ place: TopicPartition, upTo end: Offset) -> Bool {
        slots[place].map { $0.firstHeld == nil && $0.offset ?? .max >= end.value } ?? true
    }
    func isSought(_ place: TopicPartition) -> Bool { slots[place]?.isSought == true }

    /// Drops the partition's fetched records.
    mutating func restart(_ place: TopicPartition) {
        changed.insert(place)
        chunks.removeAll { $0.place == place }
        bufferedBytes = chunks.reduce(0) { $0 + $1.bytes.count }
        if decodedFrom?.slot.place == place { decodedIndex = decoded.count }
    }
}
