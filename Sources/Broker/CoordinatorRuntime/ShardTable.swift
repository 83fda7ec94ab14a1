import BrokerRuntime
import CommitLog
import Coordinators
import Partitions
import Replication
import Requests
import Vocabulary

/// Loads and unloads the shards of one coordinator on one loop, as leadership comes and goes.
final class ShardTable<Machine: CoordinatorMachine> {
    typealias Shard = CoordinatorShard<Machine>

    private static var staleRetryMs: Int64 { 10 }
    private static var failureRetryMs: Int64 { 5000 }

    private let kind: CoordinatorKind
    private let loop: LoopEnvironment
    private let writer: PartitionWriter
    private unowned let delegate: any CoordinatorDelegate<Machine>
    private let didLoad: (Shard) -> Void
    /// By partition index, including those that are loading.
    private var shards: [Int32: Shard] = [:] { didSet { isEmpty = shards.isEmpty } }
    /// Stored, because every turn reads it and the dictionary's code is not specialized.
    private(set) var isEmpty: Bool = true
    /// Partitions that are not loaded again before a timer fires.
    private var backingOff: Set<Int32> = []
    private var loadErrors: [Int32: RepeatedLine] = [:]

    init(
        _ kind: CoordinatorKind, loop: LoopEnvironment, writer: PartitionWriter,
        delegate: any CoordinatorDelegate<Machine>, didLoad: @escaping (Shard) -> Void
    ) {
        self.kind = kind
        self.loop = loop
        self.writer = writer
        self.delegate = delegate
        self.didLoad = didLoad
    }

    var loaded: [Shard] { shards.values.filter(\.isLoaded).sorted { $0.index < $1.index } }

    func contains(_ index: Int32) -> Bool { shards[index] != nil }

    /// The partitions that this broker leads and this loop owns.
    var ledPartitions: [Partition] {
        (loop.topic(of: kind)?.partitions ?? []).compactMap { $0 }.filter(owns)
    }

    func owns(_ partition: Partition) -> Bool {
        loop.coordinates(partition: partition.id.partition) && partition.isLed
    }

    /// The shard of a partition that this loop owns. Nil until it is loaded, which this call starts.
    func shard(of partition: Partition) -> Shard? {
        let (index, epoch) = (partition.id.partition, partition.leaderEpoch)
        if let shard = shards[index] {
            if shard.partition === partition, shard.epoch == epoch { return shard.isLoaded ? shard : nil }
            unload(shard)
        }
        guard !backingOff.contains(index), let reader = partition.reader else { return nil }
        let shard = Shard(partition, epoch: epoch, machine: delegate.makeMachine())
        shards[index] = shard
        // The load must see what an earlier shard is still writing.
        let barrier = QueuedAppend(timeoutMs: nil, isAlone: true) {
            []
        } completion: { [unowned self] appended in
            guard appended.failure == nil else { return unload(shard, reloadAfterMs: Self.staleRetryMs) }
            let load = CoordinatorLoad(reader, into: shard.machine, now: loop.turn.now)
            loop.work.run(load, in: .maintenance(partition.disk)) { [unowned self] in finish(load, of: shard)
            }
        }
        writer.append(barrier, to: partition)
        return nil
    }

    /// Loads eagerly, so that clients find their coordinator ready and idle transactions time out.
    func followLeadership() {
        for index in shards.keys.sorted() {
            if let shard = shards[index], !shard.log.isStillLed { unload(shard) }
        }
        for partition in ledPartitions { _ = shard(of: partition) }
    }

    /// Drops the machine, whose uncommitted decisions may not take effect.
    /// - Parameter reloadAfterMs: nil if the next request or leadership change may load it again.
    func unload(_ shard: Shard, reloadAfterMs: Int64? = nil) {
        guard shard.log.isCurrent else { return }
        let index = shard.index
        shards[index] = nil
        shard.log.isCurrent = false
        shard.partition.shardStatus.noteUnloaded(at: loop.now)
        if let reloadAfterMs {
            backingOff.insert(index)
            loop.timers.schedule(at: loop.now.adding(milliseconds: reloadAfterMs)) { [unowned self] in
                backingOff.remove(index)
                guard let partition = loop.topic(of: kind)?.partition(index),
                    owns(partition)
                else { return }
                _ = self.shard(of: partition)
            }
        }
        writer.failCommitWaits(
            on: shard.partition, .notLeaderOrFollower, "the coordinator shard was unloaded")
        delegate.didUnload(shard)
    }

    /// Unloads the shard of `log`, and loads it again if this broker still leads its partition.
    func reload(_ log: ShardLog) {
        if log.isCurrent, let shard = shards[log.partition.id.partition] { unload(shard, reloadAfterMs: 0) }
    }

    @_optimize(none)
    private func finish(_ load: CoordinatorLoad, of shard: Shard) {
        guard shard.log.isCurrent else { return }
        let fields = shard.partition.id.logFields + [("leader.epoch", "\(shard.epoch)")]
        if load.isStale { return unload(shard, reloadAfterMs: Self.staleRetryMs) }
        shard.partition.shardStatus.noteLoadEnded(in: shard.epoch)
        if let problem = load.problem {
            if let attempts = loadErrors[shard.index, default: RepeatedLine()].occurred(at: loop.now) {
                loop.turn.log(
                    .error,
                    "Failed to load a coordinator partition; its groups or transactions are unavailable.",
                    fields + [
                        ("offset", "\(problem.offset)"), ("reason", problem.reason),
                        ("attempts", "\(attempts)"),
                        ("remedy", problem.remedy),
                    ])
            }
            if problem.cause == .corrupt { loop.post(.control(ReplicaFault.replicaCorrupt(shard.partition))) }
            return unload(shard, reloadAfterMs: Self.failureRetryMs)
        }
        loadErrors[shard.index] = nil
        // The previous leader's records may not be committed yet.
        shard.noteAppend(upTo: shard.partition.reader?.endOffset ?? 0, keys: nil)
        shard.isLoaded = true
        shard.partition.shardStatus.noteLoaded()
        if load.recordCount > 0 {
            let message =
                switch kind {
                case .group: "Loaded a group coordinator partition."
                case .transaction: "Loaded a transaction coordinator partition."
                case .share: "Loaded a share coordinator partition."
                }
            loop.turn.log(.info, message, fields + [("records", "\(load.recordCount)")])
        }
        didLoad(shard)
    }
}
