package import Client
import Records
package import Vocabulary

/// A consumer's partitions and their fetched records. The application, the fetcher and the group all work on it.
package final class AssignedPartitions {
    /// The current id of each topic that has been seen. It is zero on brokers without topic ids.
    package private(set) var topicIDs: [String: TopicID] = [:]
    /// Returned records were lost with their partitions, so the application's output from them must not be committed.
    private(set) var hasDroppedUncommitted: Bool = false
    /// Those partitions, until they return records again.
    private var dropped: Set<TopicPartition> = []
    /// Their seeks were not committed, which the next commit reports.
    private var droppedSeeks: Set<TopicPartition> = []
    private let settings: ConsumerSettings
    private let reports: SessionReports
    private var slots: [TopicPartition: PartitionProgress] = [:]
    private var former: [TopicPartition: PartitionProgress] = [:]
    private var lastSerial: Int
    private var paused: Set<TopicPartition> = []
    private var seeks: [TopicPartition: ReadStart] = [:]
    /// Later partitions start at their oldest record.
    private var firstPartitionCounts: [String: Int] = [:]
    /// The fetcher has yet to restart or stop these, and its records of them are outdated.
    private var changed: Set<TopicPartition> = []
    private var fetched: [(cursor: RecordCursor, slot: PartitionProgress)] = []
    private var fetchedBytes: Int = 0
    private var held: [PartitionProgress] = []
    private var rebalances: RebalanceLog = RebalanceLog()
    private var needsStep: Bool = false
    private var ignoredSeeks: (place: TopicPartition, starts: [ReadStart])?

    init(_ settings: ConsumerSettings, _ reports: SessionReports = SessionReports()) {
        (self.settings, self.reports, lastSerial) = (settings, reports, settings.firstSerial)
    }

    // MARK: - For the application

    package var places: [TopicPartition] { slots.keys.sorted() }
    /// A partition whose seek has no offset yet.
    func unresolvedSeek(expecting chosen: Set<TopicPartition>) -> TopicPartition? {
        places {
            ($0.isSought || $0.hasUncommittedSeek && $0.lookup == nil) && $0.position == nil
                && isFetchable($0)
        }.first
            ?? seeks.keys.filter(chosen.contains).min()
    }

    /// A revoked partition can still be committed, which needs the offset of its seek.
    private func isFetchable(_ slot: PartitionProgress) -> Bool {
        !slot.isRevoked || slot.hasUncommittedSeek && slot.position == nil && seeks[slot.place] == nil
    }

    /// A commit would leave these out, as it can after a failed transaction.
    var seeksAwaitingLookup: [TopicPartition] {
        places { $0.lookup != nil && $0.hasUncommittedSeek && isFetchable($0) }
    }

    package func position(of place: TopicPartition) -> ReadPosition? { slots[place]?.position }

    /// Whether the calls since the last check have given the session work.
    package func takeNeedForStep() -> Bool { exchange(&needsStep, with: false) }

    /// Marks the returned records as processed.
    @_optimize(speed)
    package func confirm() {
        if ignoredSeeks != nil { ignoredSeeks = nil }
        while let slot = held.popLast() {
            slot.didProcess()
            if slot.isRevoked { needsStep = true }
        }
    }

    /// Marks the returned records of one partition as processed.
    func confirm(_ place: TopicPartition) {
        for slot in held where slot.place == place {
            slot.didProcess()
            if slot.isRevoked { needsStep = true }
        }
        held.removeAll { $0.place == place }
    }

    /// The same for those that were returned before a checkpoint.
    func confirm(_ place: TopicPartition, before checkpoint: Checkpoint) {
        slots[place]?.didProcess(before: checkpoint)
    }

    /// For a record that was returned, and whose handler has not started.
    /// - Returns: whether it must not start, because its partition was lost, or a seek returns it again.
    func withdraw(recordBefore checkpoint: Checkpoint, in place: TopicPartition) -> Bool {
        guard let slot = slots[place] else {
            returnUnconfirmed { $0.place == place }
            return true
        }
        guard slot.serials.contains(checkpoint.serial) else { return true }
        guard checkpoint.serial != slot.serial, case .offset(let start) = slot.start else {
            return checkpoint.serial != slot.serial && slot.start == .beginning
        }
        return start.value < checkpoint.position.offset
    }

    /// Until the next read or another seek, ignores seeks that retry or skip this record.
    func ignoreSeeks(around offset: Int64, in place: TopicPartition) {
        ignoredSeeks = (place, [.offset(Offset(offset)), .offset(Offset(offset + 1))])
    }

    /// The next read prefers another partition.
    package func rotate() {
        guard let first = fetched.first?.slot, fetched.last?.slot !== first || fetched.count > 2 else {
            return
        }
        fetched = fetched.filter { $0.slot !== first } + fetched.filter { $0.slot === first }
    }

    package var hasPartitions: Bool { !slots.isEmpty }

    /// The records that are not confirmed will be returned again.
    package func returnUnconfirmed() { returnUnconfirmed { _ in true } }

    /// For a reader that follows one which may have failed. The held records will be returned again, except those that
    /// the application has since committed, or left with a seek.
    package func changeReader() {
        returnUnconfirmed { $0.processed != $0.position && !$0.hasSeekSinceHeld && seeks[$0.place] == nil }
        confirm()
    }

    private func returnUnconfirmed(where isChosen: (PartitionProgress) -> Bool) {
        let chosen: [PartitionProgress] = held.filter(isChosen)
        held.removeAll(where: isChosen)
        for slot in chosen {
            if !settings.topics.isEmpty { adoptWaitingSeek(slot) }
            slot.returnUnprocessed()
            restart(slot.place)
        }
    }

    package func seek(_ place: TopicPartition, to start: ReadStart) {
        if let ignored = ignoredSeeks, ignored.place == place {
            if ignored.starts.contains(start) { return }
            ignoredSeeks = nil
        }
        // The application has removed the partition, so the seek is for its next assignment.
        if settings.group == nil || settings.topics.isEmpty, slots[place]?.isRevoked == true {
            seeks[place] = start
        }
        guard let slot = slots[place] else {
            // A member cannot know whether its partition has just moved.
            if !settings.topics.isEmpty, former[place] != nil, rebalances.noteLateSeek(in: place) {
                droppedSeeks.insert(place)
            }
            return seeks[place] = start
        }
        droppedSeeks.remove(place)
        if rebalances.isAnnouncing(place) { slot.rebaseLoss() }
        move(place, to: start, isSought: true, leaderEpoch: slot.leaderEpoch(at: start))
    }

    package func setPaused(_ isPaused: Bool, _ places: [TopicPartition]) {
        for place in places where isPaused ? paused.insert(place).inserted : paused.remove(place) != nil {
            restart(place)
        }
    }

    /// The same event until `finishRebalance`.
    package func nextRebalance() -> Rebalance? {
        guard rebalances.isPending, let event = rebalances.next() else { return nil }
        if event.kind == .lost { didGiveUp(event.places) }
        return event
    }

    package func finishRebalance() {
        if let event = rebalances.finish(), event.kind == .revoked { didGiveUp(event.places) }
        reopenReturned()
    }
    /// Reports all partitions as revoked. They stay assigned, so the application can still commit.
    package func announceShutdown() { rebalances.end() }

    var isReadable: Bool { !fetched.isEmpty || rebalances.isPending }

    /// Reads from one partition, and joins its fetches, or a reader that is behind would get each small one alone.
    /// - Returns: the number of records. Those before a corrupt batch are returned before its error is thrown.
    @_optimize(speed)
    func read(atMost limit: Int, _ body: ConsumerSession.Reader) throws(SessionError) -> Int {
        var (count, index) = (0, 0)
        while index < fetched.count, !rebalances.isPending {
            let ((cursor, slot), before) = (fetched[index], count)
            var failure: RecordError?
            do throws(RecordError) {
                try cursor.read(atMost: limit - count) { record, payload throws(RecordError) in
                    guard body(record, payload, slot.place, slot.serial) else { return false }
                    count += 1
                    return true
                }
            } catch { failure = error }
            if count > before, !slot.isHeld { held.append(slot) }
            if count > before, !dropped.isEmpty { dropped.remove(slot.place) }
            if let position = cursor.position { slot.advance(to: position, returnsRecords: count > before) }
            if let failure, count == 0 {
                restart(slot.place)
                throw .unreadable(slot.place, from: slot.position?.offset ?? -1, failure)
            }
            guard cursor.isAtEnd else { break }
            (needsStep, fetchedBytes) = (needsStep || !hasRoom, fetchedBytes - cursor.chunk.bytes.count)
            fetched.remove(at: index)
            if count == limit { break }
            if count > 0 { index = fetched[index...].firstIndex { $0.slot === slot } ?? fetched.count }
        }
        return count
    }

    // MARK: - For the group

    var hasRevoked: Bool { slots.values.contains(where: \.isRevoked) }
    var holdsRevoked: Bool {
        rebalances.delaysRevocation || held.contains { $0.isRevoked && slots[$0.place] === $0 }
    }
    var lookups: [TopicPartition: Int] { slots.compactMapValues { isFetchable($0) ? $0.lookup : nil } }

    /// The other partitions return no more records, and stay until `dropRevoked`.
    func assign(_ places: Set<TopicPartition>) {
        for slot in slots.values where places.contains(slot.place) && isAbandoned(slot) { drop(slot) }
        for slot in slots.values where slot.isRevoked == places.contains(slot.place) {
            slot.isRevoked.toggle()
            seeks[slot.place] = nil
            restart(slot.place)
        }
        for place in places.filter({ slots[$0] == nil }).sorted() { open(place) }
        if settings.reportsRebalances { rebalances.didAssign(places) }
        reopenReturned()
    }

    /// The application has removed the partition itself, and may not have processed its last records.
    private func isAbandoned(_ slot: PartitionProgress) -> Bool {
        guard settings.topics.isEmpty, slot.isRevoked else { return false }
        // Starting at the end again would skip more.
        guard let group = settings.group else { return settings.start != .end }
        return slot.isHeld || !group.commitsAutomatically && slot.hasUncommitted
    }

    /// The application may discard the uncommitted records of these partitions.
    private func didGiveUp(_ places: Set<TopicPartition>) {
        guard settings.group?.commitsAutomatically == false, !settings.topics.isEmpty else { return }
        for place in places { returnLost(in: place) }
    }

    /// A seek that has followed the loss of its partition passes no lost record, like one that preceded it.
    private func returnLost(in place: TopicPartition) {
        guard let slot = slots[place] ?? former[place], slot.hasLoss else { return }
        adoptWaitingSeek(slot)
        slot.returnLost()
        slot.requireLookup()
        restart(place)
    }

    private func adoptWaitingSeek(_ slot: PartitionProgress) {
        guard former[slot.place] === slot, let start = seeks.removeValue(forKey: slot.place) else { return }
        lastSerial += 1
        slot.move(to: start, isSought: true, leaderEpoch: slot.leaderEpoch(at: start), serial: lastSerial)
        noteDroppedSeek(of: slot)
    }

    /// The application has given up the uncommitted records of a partition that came back before it was dropped.
    private func reopenReturned() {
        guard settings.group?.commitsAutomatically == false else { return }
        for place in rebalances.unannounced.sorted() {
            guard let slot = slots[place], slot.hasUncommitted else { continue }
            drop(slot)
            open(place)
        }
    }

    private func open(_ place: TopicPartition) {
        lastSerial += 1
        let isAdded = place.partition >= firstPartitionCounts[place.topic] ?? .max
        let slot = PartitionProgress(place, serial: lastSerial, start: isAdded ? .beginning : settings.start)
        if let group = settings.group {
            slot.requireLookup()
            if let old = former.removeValue(forKey: place) {
                slot.resume(old, keepsProcessed: group.commitsAutomatically)
                held = held.map { $0 === old ? slot : $0 }
            }
        }
        slots[place] = slot
        if let start = seeks.removeValue(forKey: place) { move(place, to: start, isSought: true) }
        restart(place)
    }

    func dropRevoked() { for slot in slots.values where slot.isRevoked { drop(slot) } }

    private func drop(_ slot: PartitionProgress) {
        if slot.hasUncommitted {
            hasDroppedUncommitted = true
            dropped.insert(slot.place)
            slot.noteLoss()
        }
        noteDroppedSeek(of: slot)
        (slots[slot.place], former[slot.place]) = (nil, slot)
        changed.insert(slot.place)
        rebalances.didDrop(slot.place)
    }

    func didClose() { for (_, slot) in slots.sorted(by: { $0.key < $1.key }) { noteDroppedSeek(of: slot) } }

    private func noteDroppedSeek(of slot: PartitionProgress) {
        guard let group = settings.group, slot.hasUncommittedSeek, seeks[slot.place] == nil else { return }
        droppedSeeks.insert(slot.place)
        if group.commitsAutomatically { reports.warn(.seekNotCommitted(slot.place)) }
    }

    /// The seeks that a commit of these checkpoints leaves out.
    /// - Parameter includesHeld: false leaves out those that only wait for earlier records to be confirmed.
    func omittedSeeks(from checkpoints: Checkpoints, includesHeld: Bool = true) -> Set<TopicPartition> {
        droppedSeeks.union(
            places {
                $0.hasUncommittedSeek && !$0.includesSeek(checkpoints[$0.place]) && seeks[$0.place] == nil
                    && (includesHeld || !$0.isHeld)
            })
    }

    func takeError(forSeeks omitted: Set<TopicPartition>) -> SessionError? {
        droppedSeeks.subtract(omitted)
        return omitted.min().map {
            .conflict("\($0): the seek was not committed, because the partition or its position has moved")
        }
    }

    func didLookUp(_ place: TopicPartition, lookup: Int?, stored: ReadPosition?) {
        guard let slot = slots[place], lookup != nil, slot.lookup == lookup else { return }
        slot.didLookUp(stored)
        if slot.hasUncommittedSeek { droppedSeeks.remove(place) }
        restart(place)
    }

    func startsAtEnd(_ place: TopicPartition) -> Bool {
        slots[place].map { $0.start == .end && $0.lookup == nil && $0.position == nil && !$0.isSought }
            == true
    }

    func checkpoints(includesUnprocessed: Bool) -> Checkpoints {
        slots.compactMapValues {
            $0.checkpoint(
                includesUnprocessed: includesUnprocessed, includesStart: settings.group?.commitsStart == true)
        }
    }

    /// All returned records, except in partitions that the application has given up, where it may have discarded them.
    /// Those are dropped now, because the group may not have had its turn yet.
    /// - Parameter includesHeld: false leaves out the records that are not confirmed.
    func prepareCommit(includesHeld: Bool = true) -> Checkpoints {
        if settings.group?.commitsAutomatically == false {
            for place in places(where: { $0.hasUncommitted && !$0.isHeld && isGivenUp($0) }) {
                guard let slot = slots[place] else { continue }
                drop(slot)
                if !slot.isRevoked { open(place) }
            }
        }
        guard !includesHeld else { return checkpoints(includesUnprocessed: true) }
        return checkpoints(includesUnprocessed: true).filter { slots[$0.key]?.isHeld == false }
            .merging(checkpoints(includesUnprocessed: false)) { whole, _ in whole }
    }

    private func isGivenUp(_ slot: PartitionProgress) -> Bool {
        if settings.reportsRebalances { return !rebalances.isOwned(slot.place) }
        return settings.topics.isEmpty && slot.isRevoked
    }

    func requireRenewal() { for slot in slots.values where !slot.isRevoked { slot.needsRenewal = true } }

    func isRenewal(_ checkpoint: Checkpoint, of place: TopicPartition) -> Bool {
        committed(in: place) == checkpoint.position.offset && slots[place]?.hasUncommittedSeek == false
    }

    /// A revocation is repeated while its commit throws, which would never end for a deleted topic.
    func dropRevoked(refused checkpoints: Checkpoints) {
        for place in valid(checkpoints).keys.sorted() {
            if let slot = slots[place], slot.isRevoked, slot.needsRenewal, !slot.isHeld { drop(slot) }
        }
    }

    func committed(in place: TopicPartition) -> Int64? { slots[place]?.committed }

    func valid(_ checkpoints: Checkpoints) -> Checkpoints {
        checkpoints.filter { slots[$0]?.serials.contains($1.serial) == true }
    }

    func newest(_ checkpoints: Checkpoints) -> Checkpoints {
        checkpoints.filter { slots[$0]?.isSuperseded($1) == false }
    }

    /// Without a confirmation, the group may have either offset.
    func willCommit(_ checkpoints: Checkpoints) {
        for (place, checkpoint) in checkpoints { slots[place]?.willCommit(checkpoint.position.offset) }
    }

    func didCommit(_ checkpoints: Checkpoints) {
        for (place, checkpoint) in valid(checkpoints) { slots[place]?.didCommit(checkpoint) }
    }

    /// - Returns: whether returned records can no longer be committed.
    func takeLoss() -> Bool {
        if exchange(&hasDroppedUncommitted, with: false) {
            for slot in [slots.values, former.values].joined() { slot.forgetLoss() }
        }
        return !exchange(&dropped, with: []).isEmpty
    }

    /// These partitions, and those with uncommitted records, continue at what the group has stored.
    func rewind(_ places: some Sequence<TopicPartition>, includesUncommitted: Bool) {
        let places = Set(places)
        if includesUncommitted { for place in self.places + former.keys.sorted() { returnLost(in: place) } }
        for slot in slots.values
        where places.contains(slot.place) || includesUncommitted && slot.hasUncommitted {
            slot.returnUncommitted()
            slot.requireLookup()
            restart(slot.place)
        }
    }

    // MARK: - For the fetcher

    /// The limit on the count keeps the search for a partition's next fetch short.
    var hasRoom: Bool { fetchedBytes < settings.fetch.prefetchBytesMax && fetched.count < 1000 }
    var isDrained: Bool {
        !slots.isEmpty && fetched.isEmpty && changed.isEmpty && lookups.isEmpty && !hasRevoked
    }

    /// Nil while the fetcher's view of the partition is outdated.
    func current(_ place: TopicPartition) -> PartitionProgress? {
        changed.contains(place) ? nil : slots[place]
    }

    /// - Returns: no progress for a partition that must not be fetched.
    func takeChanges() -> [(place: TopicPartition, progress: PartitionProgress?)] {
        exchange(&changed, with: []).sorted().map { place in
            guard let slot = slots[place], slot.lookup == nil, isFetchable(slot) else { return (place, nil) }
            // A paused partition is fetched until its position is known, or `latest` would move on.
            return (place, paused.contains(place) && slot.position != nil ? nil : slot)
        }
    }

    func notePartitionCount(_ count: Int, of topic: String) {
        firstPartitionCounts[topic] = firstPartitionCounts[topic] ?? count
    }

    /// A re-created topic's partitions are dropped. They start at its own committed offsets, or at its oldest record.
    func noteID(_ id: TopicID, of topic: String) {
        guard topicIDs.updateValue(id, forKey: topic) ?? .zero != .zero else { return }
        for place in places(where: { $0.place.topic == topic }) {
            slots[place] = nil
            restart(place)
            rebalances.didDrop(place)
        }
        seeks = seeks.filter { $0.key.topic != topic }
        (firstPartitionCounts[topic], former) = (0, former.filter { $0.key.topic != topic })
    }

    func didLocate(_ place: TopicPartition, at offset: Offset, leaderEpoch: Int32 = -1) {
        let position = ReadPosition(offset: offset.value, leaderEpoch: leaderEpoch)
        if current(place)?.didLocate(at: position) == true { restart(place) }
        if paused.contains(place) || slots[place]?.isRevoked == true { changed.insert(place) }
    }

    func add(_ chunk: FetchedChunk) {
        didLocate(chunk.place, at: chunk.from)
        guard let slot = current(chunk.place) else { return }
        slot.didFetch()
        fetched.append((RecordCursor(chunk, decompressedBytesMax: settings.decompressedBytesMax), slot))
        fetchedBytes += chunk.bytes.count
    }

    func move(_ place: TopicPartition, to start: ReadStart, isSought: Bool, leaderEpoch: Int32 = -1) {
        lastSerial += 1
        slots[place]?.move(to: start, isSought: isSought, leaderEpoch: leaderEpoch, serial: lastSerial)
        restart(place)
    }

    /// Drops the partition's fetched records.
    func restart(_ place: TopicPartition) {
        changed.insert(place)
        fetched.removeAll { $0.slot.place == place }
        (fetchedBytes, needsStep) = (fetched.reduce(0) { $0 + $1.cursor.chunk.bytes.count }, true)
    }

    private func places(where isWanted: (PartitionProgress) -> Bool) -> [TopicPartition] {
        slots.values.filter(isWanted).map(\.place).sorted()
    }
}
