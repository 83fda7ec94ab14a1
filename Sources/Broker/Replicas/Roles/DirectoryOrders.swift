import BrokerRuntime
import CommitLog
import Partitions
import Ports
import Synchronization
import Vocabulary

/// One thing that the reconciler wants done in a log directory.
struct DirectoryOrder: Sendable {
    enum Task: Sendable {
        /// Make a log. One of that name that is in the way belongs to nobody any more, and is set aside.
        case make(LogConfig)
        /// Open a log that could not be opened before. What recovery reads is bounded by the last checkpoint.
        case open(LogConfig, RecoveryStart)
        /// Rename the directory of a partition that was deleted, or has moved away and may return. It is removed later: what is being sent from
        /// its files may end in peace.
        case retire(delayMs: Int64, mayReturn: Bool)
        /// The same for a corrupt replica, which is kept like a saved tail: the other replicas may be corrupt elsewhere.
        case saveCorrupt
        /// The same for an intact replica that may have the only copy of some records.
        case keepAsStray
        /// Remove what there is of a copy that is not wanted any more.
        case discard(LogMove)
    }

    enum Outcome: Sendable {
        case made(Log, hasSetAside: Bool)
        case opened(Log, RecoveryReport)
        /// The directory's new name; nil: there was none.
        case retired(String?)
        case failed(LogError)
    }

    let partition: TopicPartition
    let topicID: TopicID
    let disk: BrokerDisk
    let directory: LogDirectory
    let task: Task

    fileprivate func carryOut(now: Timestamp) -> Outcome {
        do throws(LogError) {
            if disk.standing == .offline { throw .disk(DiskError(.offline, "change", partition.description)) }
            switch task {
            case .make(let config): return try make(config, now: now)
            case .open(let config, let start):
                let (log, report) = try Log.open(
                    disk: directory.disk, checkpoints: directory.checkpoints, topicPartition: partition, topicID: topicID,
                    config: config, start: start, now: now)
                return .opened(log, report)
            case .retire(_, let mayReturn):
                directory.checkpoints.forget(partition, topicID, mayReturn: mayReturn)
                guard directory.disk.exists(partition.description) else { return .retired(nil) }
                do { return .retired(try directory.markDeleted(partition, topicID: topicID)) } catch { throw .disk(error) }
            case .saveCorrupt:
                directory.checkpoints.forget(partition, topicID, mayReturn: true)
                guard directory.disk.exists(partition.description) else { return .retired(nil) }
                do { try directory.saveCorrupt(partition, topicID: topicID, now: now) } catch { throw .disk(error) }
                return .retired(nil)
            case .keepAsStray:
                directory.checkpoints.forget(partition, topicID, mayReturn: true)
                guard directory.disk.exists(partition.description) else { return .retired(nil) }
                do { try directory.markStray(partition, topicID: topicID) } catch { throw .disk(error) }
                return .retired(nil)
            case .discard(let move):
                move.abandon()
                // Another topic of its name may have been made there since.
                guard (try? directory.topicID(of: partition)) == topicID else { return .retired(nil) }
                directory.checkpoints.forget(partition, topicID)
                do { return .retired(try directory.markDeleted(partition, topicID: topicID)) } catch { throw .disk(error) }
            }
        } catch {
            return .failed(error)
        }
    }

    private func make(_ config: LogConfig, now: Timestamp) throws(LogError) -> Outcome {
        func create() throws(LogError) -> Log {
            try Log.create(
                disk: directory.disk, checkpoints: directory.checkpoints, topicPartition: partition, topicID: topicID,
                config: config, now: now)
        }
        do throws(LogError) {
            return .made(try create(), hasSetAside: false)
        } catch {
            guard case .disk(let inner) = error, inner.reason == .exists else { throw error }
            // A log of the same topic is a corrupt replica for whose rename there was no space.
            let isOwn = (try? directory.topicID(of: partition)) == topicID
            do {
                try isOwn ? directory.saveCorrupt(partition, topicID: topicID, now: now) : directory.markStray(partition, topicID: topicID)
            } catch { throw .disk(error) }
            return .made(try create(), hasSetAside: !isOwn)
        }
    }
}

/// The pending orders, in one queue per disk, so that a hung disk delays no other.
///
/// Orders for the same partition name also keep their sequence across disks: the old directory must be out of the way before
/// a new one is created, or a start could pick the wrong one.
struct DirectoryOrders {
    private struct Queue {
        let disk: BrokerDisk
        var running: (work: DirectoryWork, stallsAt: Instant)?
        var waiting: [DirectoryWork] = []
    }

    /// A partition name with queued orders on one disk, and the orders that wait for those.
    private struct Claim {
        let disk: BrokerDisk
        var queued = 0
        var blocked: [DirectoryOrder] = []
    }

    static let stallMs: Int64 = 5000

    private var queues: [Queue] = []
    private var claims = [TopicPartition: Claim]()

    mutating func add(_ order: DirectoryOrder) {
        var claim = claims.removeValue(forKey: order.partition) ?? Claim(disk: order.disk)
        defer { claims[order.partition] = claim }
        guard claim.disk === order.disk, claim.blocked.isEmpty else { return claim.blocked.append(order) }
        claim.queued += 1
        let index = queues.firstIndex { $0.disk === order.disk } ?? queues.count
        if index == queues.count { queues.append(Queue(disk: order.disk)) }
        if let last = queues[index].waiting.last, last.orders.count < Reconciler.stepsPerSlice {
            last.orders.append(order)
        } else {
            queues[index].waiting.append(DirectoryWork(order))
        }
    }

    /// Whether orders are queued besides those that are running.
    var hasBacklog: Bool { queues.contains { !$0.waiting.isEmpty } }

    /// The next work for an idle disk.
    mutating func takeNext(now: Moment) -> DirectoryWork? {
        guard let index = queues.firstIndex(where: { $0.running == nil && !$0.waiting.isEmpty }) else { return nil }
        let next = queues[index].waiting.removeFirst()
        next.now = now.timestamp
        queues[index].running = (next, now.instant.adding(milliseconds: Self.stallMs))
        return next
    }

    mutating func ended(_ work: DirectoryWork) {
        guard let index = queues.firstIndex(where: { $0.running?.work === work }) else {
            invariantFailed("completed directory operations that were not in progress")
        }
        queues[index].running = nil
        for order in work.orders {
            claims[order.partition]?.queued -= 1
            guard let claim = claims[order.partition], claim.queued == 0 else { continue }
            claims[order.partition] = nil
            for blocked in claim.blocked { add(blocked) }
        }
        if claims.isEmpty { claims = [:] }  // Frees its capacity.
    }

    func isStalled(_ disk: BrokerDisk, at now: Instant) -> Bool {
        queues.first { $0.disk === disk }?.running.map { $0.stallsAt <= now } ?? false
    }

    /// The broker stops: no directory is changed once this returns.
    /// - Returns: what was under way, as far as it came.
    mutating func giveUp() -> [DirectoryWork] {
        claims = [:]
        for index in queues.indices { queues[index].waiting = [] }
        let running = queues.compactMap { $0.running?.work }
        for work in running { work.giveUp() }
        return running
    }
}

/// Carries out orders, one a step, off the control loop: a disk may take as long as it likes.
final class DirectoryWork: Work, @unchecked Sendable {
    fileprivate(set) var orders: [DirectoryOrder]
    /// Of the first orders, as many as were carried out.
    private(set) var outcomes: [DirectoryOrder.Outcome] = []
    fileprivate var now: Timestamp = 0
    /// Held during a step.
    private let isGivenUp = Mutex(false)

    fileprivate init(_ order: DirectoryOrder) { orders = [order] }

    func step() -> Bool {
        isGivenUp.withLock { isGivenUp in
            if isGivenUp { return false }
            outcomes.append(orders[outcomes.count].carryOut(now: now))
            return outcomes.count < orders.count
        }
    }

    fileprivate func giveUp() { isGivenUp.withLock { $0 = true } }
}
