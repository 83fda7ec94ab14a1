import BrokerRuntime
import CommitLog
import HashTreeCollections
import Metadata
import Partitions
import Requests
import Vocabulary

/// Sends new records to one follower as they are appended, and records its acknowledgements.
final class LeaderStream: FrameReceiver {
    private final class Member {
        let slot: StreamSlot
        let traffic: TrafficCounters
        var source: StreamSource
        var sent: StreamSource.Progress?
        var isDeferred: Bool = false

        init(_ slot: StreamSlot, _ source: StreamSource, _ traffic: TrafficCounters) {
            (self.slot, self.source, self.traffic) = (slot, source, traffic)
        }
    }

    private static let frameBytesMax: Int = 1 << 20
    private static let slotsMax: Int32 = 1_000_000
    /// A high watermark waits this long for records of its own partition to travel with.
    private static let deferralMs: Int64 = 50

    private let loop: LoopEnvironment
    private unowned let writer: PartitionWriter
    private unowned let owner: LeaderStreams
    private let connection: BrokerConnection
    private let output: OutputQueue
    private let follower: BrokerID
    private let followerEpoch: Int64
    private let isAuthorized: () -> Bool
    /// Consumers at the follower wait for its high watermark.
    private let sendsCommitsAtOnce: Bool
    private var members: [Member?] = []
    /// By slot. Apart from the members, so that a wake-up need not retain one.
    private var isQueued: [Bool] = []
    private var indexes: [ObjectKey: Int32] = [:]
    private var queue: WorkList<Int32> = WorkList()
    /// The members whose high watermark the follower may still have to learn.
    private var deferred: WorkList<Int32> = WorkList()
    private var deferredUntil: Instant = Instant(nanoseconds: .min)
    private var window: StreamWindow = StreamWindow()
    private var hasUnsent: Bool = false
    /// The follower speaks first, when it no longer expects responses.
    private var hasHeard: Bool = false
    private var silentTicks: Int = 0
    private var checkedVersion: UInt64?

    init(
        _ connection: BrokerConnection, follower: BrokerID, epoch: Int64, loop: LoopEnvironment,
        writer: PartitionWriter,
        owner: LeaderStreams, isAuthorized: @escaping () -> Bool
    ) {
        (self.connection, self.follower, followerEpoch, self.isAuthorized) = (
            connection, follower, epoch, isAuthorized
        )
        (self.loop, self.writer, self.owner, output) = (loop, writer, owner, connection.output)
        sendsCommitsAtOnce = loop.broker.config.sendsConsumersToTheirRack
    }

    var heldUntil: Instant? { window.heldUntil }

    /// The follower then fetches all its partitions again.
    func close() {
        connection.abort()
        loop.turn.markDirty(connection)
    }

    func connectionClosed() { owner.remove(self) }

    /// Closes the stream if a Fetch request would now be refused, or not count.
    private func verify() -> Bool {
        if checkedVersion != loop.topology.version {
            checkedVersion = loop.topology.version
            let registration = loop.topology.image.brokers[follower]
            if registration?.epoch != followerEpoch || registration?.isActive != true || !isAuthorized() {
                close()
            }
        }
        return !connection.isClosing
    }

    func tick() {
        silentTicks += 1
        if silentTicks > StreamTicks.silentMax || connection.client.admittedUntil <= loop.now { close() }
        if hasHeard, verify() { write(LeaderFrame(kind: .heartbeat)) }
    }

    // MARK: - From the follower

    func receive(_ bytes: UnsafeRawBufferPointer) {
        guard verify(), var frame = try? FollowerFrame.read(bytes.bytes) else { return close() }
        (hasHeard, silentTicks) = (true, 0)
        window.acknowledged(frame.receivedBytes, now: loop.now)
        if let join = frame.join { add(join, at: frame.slot, end: frame.report.end) }
        if members.indices.contains(Int(frame.slot.index)), let member = members[Int(frame.slot.index)],
            member.slot == frame.slot
        {
            frame.report.brokerEpoch = followerEpoch
            if frame.kind == .leave {
                remove(member)
            } else if let loops = member.source.acknowledge(frame.report, at: loop.now) {
                if loops != 0 { writer.wake(loops, for: member.source.partition) }
            } else {
                end(member)
            }
        }
        if hasUnsent || !queue.isEmpty { owner.scheduleRound() }
    }

    private func add(_ join: FollowerFrame.Join, at slot: StreamSlot, end: Offset) {
        if slot.index == members.count, slot.index < Self.slotsMax {
            members.append(nil)
            isQueued.append(false)
        }
        guard members.indices.contains(Int(slot.index)), members[Int(slot.index)] == nil else {
            return close()
        }
        guard
            let partition = loop.topology.topic(id: join.partition.topic)?.partition(
                join.partition.partition),
            indexes[ObjectKey(partition)] == nil,
            let source = StreamSource(
                partition, follower: follower, terms: join.terms, end: end, lastEpoch: join.lastEpoch)
        else { return write(LeaderFrame(kind: .end, slot: slot)) }
        members[Int(slot.index)] = Member(slot, source, loop.traffic(of: partition))
        indexes[ObjectKey(partition)] = slot.index
        enqueue(slot.index)
    }

    private func remove(_ member: Member) {
        (members[Int(member.slot.index)], indexes[ObjectKey(member.source.partition)]) = (nil, nil)
    }

    private func end(_ member: Member) {
        remove(member)
        write(LeaderFrame(kind: .end, slot: member.slot))
    }

    // MARK: - To the follower

    /// - Returns: whether the partition is in this stream.
    func partitionChanged(_ key: ObjectKey) -> Bool {
        guard let index = indexes[key] else { return false }
        enqueue(index)
        return true
    }

    private func enqueue(_ index: Int32) {
        if !exchange(&isQueued[Int(index)], with: true) { queue.append(index) }
    }

    /// Queues what has changed since the last round, for one send.
    func sendRound() {
        guard hasUnsent || !queue.isEmpty else { return }
        guard verify() else { return window = StreamWindow() }
        while !queue.isEmpty, window.room > 0 { sendQueued() }
        guard hasUnsent else { return }
        if loop.now >= deferredUntil { sendDeferred() }
        guard window.endRound(now: loop.now) else { return }
        hasUnsent = false
        loop.turn.markDirty(connection)
    }

    /// A partition that has more goes after those that the window has kept waiting.
    private func sendQueued() {
        var unfinished: [Int32] = []
        for index in queue.take() {
            guard window.room > 0 else {
                queue.append(index)
                continue
            }
            isQueued[Int(index)] = false
            guard let member = members[Int(index)] else { continue }
            send(member, evenIfEmpty: sendsCommitsAtOnce)
            if member.source.hasMore { unfinished.append(index) }
        }
        for index in unfinished { enqueue(index) }
    }

    private func sendDeferred() {
        deferredUntil = loop.now.adding(milliseconds: Self.deferralMs)
        for index in deferred.take() {
            guard let member = members[Int(index)] else { continue }
            member.isDeferred = false
            if !isQueued[Int(index)] { send(member, evenIfEmpty: true) }
            if member.source.hasMore { enqueue(index) }
        }
    }

    private func send(_ member: Member, evenIfEmpty: Bool) {
        var slice: LogSlice?
        let maxBytes = min(Self.frameBytesMax, max(window.room, Self.frameBytesMax / 8))
        guard
            member.source.read(
                into: &slice, maxBytes: maxBytes, waking: loop.id, awaitsCommit: sendsCommitsAtOnce)
        else { return end(member) }
        let (progress, byteCount) = (member.source.progress, slice?.byteCount ?? 0)
        if byteCount > 0 || evenIfEmpty && progress != member.sent {
            write(LeaderFrame(kind: .update, slot: member.slot, progress: progress), recordBytes: byteCount)
            member.sent = progress
        }
        if let slice = slice.take() {
            output.append(slice, of: member.source.partition)
            window.didQueue(byteCount)
            member.traffic.addReplicated(byteCount)
            loop.counters.fetchBytes += UInt64(byteCount)
            loop.counters.streamedBytes += UInt64(byteCount)
        }
        if !member.isDeferred, progress != member.sent || progress.highWatermark < member.source.next {
            member.isDeferred = true
            deferred.append(member.slot.index)
        }
    }

    private func write(_ frame: LeaderFrame, recordBytes: Int = 0) {
        frame.write(to: output, recordBytes: recordBytes)
        connection.usage.responseBytes &+= LeaderFrame.headerBytes + recordBytes
        hasUnsent = true
    }
}
