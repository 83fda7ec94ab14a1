import BrokerRuntime
import CommitLog
import Partitions
import Requests
import Synchronization
import Vocabulary

/// Runs one data loop's file I/O on the threads of one log directory.
///
/// Jobs on open logs run in order, and those that arrive during a round form the next. A job on a closed log may
/// have to read from the disk, so it runs beside them, as do the steps of an fsync that commits wait for.
final class DiskQueue {
    private struct Job {
        let body: () -> Void
        let completion: () -> Void
    }

    /// The loop does not touch what the jobs use until the round has returned.
    private final class Round: Work, @unchecked Sendable {
        let jobs: [Job]
        let doneCount: Atomic<Int> = Atomic(0)

        init(_ jobs: [Job]) { self.jobs = jobs }

        func step() -> Bool {
            for job in jobs {
                job.body()
                doneCount.add(1, ordering: .relaxed)
            }
            return false
        }
    }

    private static let checkMs: Int64 = 250
    /// A disk on which no job ends for so long counts as hung, like one on which no fsync does.
    private static let hungMs: Int64 = 2000
    /// The round and the `TailWriter` have a thread each.
    private static let openingMax: Int = WorkPlace.appendsPerLoopMax - 2

    let disk: BrokerDisk
    private let bytesMax: Int
    private unowned let loop: LoopEnvironment
    private let needsStart: () -> Void
    private var writes: [Job] = []
    private var round: Round?
    /// `next` is reversed.
    private var opens: (next: [Job], later: [Job]) = ([], [])
    private var openingCount: Int = 0
    private var heldBytes: Int = 0
    private var isWatching: Bool = false
    private var progress: (doneCount: Int, stalledMs: Int64) = (0, 0)

    init(_ disk: BrokerDisk, loop: LoopEnvironment, needsStart: @escaping () -> Void) {
        (self.disk, self.loop, self.needsStart) = (disk, loop, needsStart)
        bytesMax = max(8 << 20, loop.broker.config.scaledPerLoop(32 << 20))
    }

    var isFull: Bool { heldBytes >= bytesMax }
    var isHung: Bool { progress.stalledMs >= Self.hungMs }

    /// Counts records that were copied to wait for this disk. Negative when they are freed.
    func hold(_ byteCount: Int) { heldBytes += byteCount }

    /// `body` runs on another thread, after `start`.
    /// - Parameter isUrgent: it need not wait for earlier jobs.
    func add<Value>(
        for partition: Partition, isUrgent: Bool = false, _ body: @escaping () -> Value,
        completion: @escaping (Value) -> Void
    ) {
        var value: Value?
        let job = Job(body: { value = body() }, completion: { value.map(completion) })
        if partition.reader?.isClosed == true {
            opens.later.append(job)
        } else if isUrgent, round != nil, openingCount + opens.next.count < Self.openingMax {
            opens.next.append(job)
        } else {
            writes.append(job)
        }
        needsStart()
        if !isWatching { watch() }
    }

    func start() {
        if round == nil, !writes.isEmpty {
            round = run(exchange(&writes, with: [])) { [unowned self] in (round, progress) = (nil, (0, 0)) }
        }
        if opens.next.isEmpty, !opens.later.isEmpty { opens = (opens.later.reversed(), []) }
        while openingCount < Self.openingMax, let job = opens.next.popLast() {
            openingCount += 1
            _ = run([job]) { [unowned self] in
                openingCount -= 1
                if round == nil { progress.stalledMs = 0 }
            }
        }
    }

    private func run(_ jobs: [Job], ended: @escaping () -> Void) -> Round {
        let round = Round(jobs)
        loop.work.run(round, in: .appends(disk)) { [needsStart] in
            ended()
            needsStart()
            for job in jobs { job.completion() }
        }
        return round
    }

    /// Counts checks and not time, so that a pause of the whole process does not look like a hung disk.
    private func watch() {
        isWatching = true
        loop.timers.schedule(at: loop.now.adding(milliseconds: Self.checkMs)) { [unowned self] in
            guard round != nil || openingCount + writes.count + opens.next.count + opens.later.count > 0
            else {
                return isWatching = false
            }
            let doneCount = round?.doneCount.load(ordering: .relaxed) ?? 0
            progress = (doneCount, doneCount == progress.doneCount ? progress.stalledMs + Self.checkMs : 0)
            if isHung { disk.fsyncs.noteLeaderStall(ms: progress.stalledMs) }
            watch()
        }
    }
}
