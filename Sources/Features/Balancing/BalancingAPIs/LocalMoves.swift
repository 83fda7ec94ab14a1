import Balancing
import BrokerRuntime
import Configuration
import CoreProperties
import Metadata
import Replicas
import Vocabulary

/// This broker's part in the moves in progress: it throttles what it sends, and puts replicas in the planned directories.
final class LocalMoves: MetadataObserver, LoopService {
    private static let retryMs: Int64 = 200

    private let loop: ControlEnvironment
    private let mover: LogMover
    private let controller: ControllerClient
    private var rates: [MoveRates.Link: ByteRate] = [:]
    /// The directories that the mover has been told.
    private var requested: [TopicPartition: String] = [:]
    private var writes: WriteRates
    private var pacer: MovePacer
    private var hadMoves: Bool = false
    private var isReporting: Bool = false

    init(loop: ControlEnvironment, mover: LogMover, controller: ControllerClient) {
        (self.loop, self.mover, self.controller) = (loop, mover, controller)
        pacer = MovePacer(loop: loop)
        writes = WriteRates(intervalMs: 1000, samplesMax: 3, now: loop.now)
    }

    var nextWake: Instant? { hadMoves ? writes.nextSample : nil }

    func advance() {
        if hadMoves, loop.now >= writes.nextSample {
            let moving = loop.image.balancer.moves.compactMap { key(of: $0.partition) }
            writes.sample(moving.compactMap(loop.schedule.partition), at: loop.now)
            pacer.adapt(sent: rates.values.reduce(0) { $0 + $1.takeChargedBytes() })
            throttle()
        }
        reportLocalCopies()
    }

    private func key(of name: TopicPartition) -> TopicIDPartition? {
        loop.image.topic(named: name.topic).map { TopicIDPartition(topic: $0.id, partition: name.partition) }
    }

    private func writeRate(of name: TopicPartition) -> Int64 { key(of: name).map { writes[$0] } ?? 0 }

    func noteChanges(_ records: [MetadataRecord]) { configChanged() }

    func configChanged() {
        let moves = loop.image.balancer.moves
        if !hadMoves, !moves.isEmpty { pacer.begin() }
        guard exchange(&hadMoves, with: !moves.isEmpty) || !moves.isEmpty else { return }
        throttle()
        // Before the replicas are created, so that a new one begins in the right directory.
        if loop.phase != .registering { requestDirectories(for: moves) }
    }

    private func throttle() {
        let state = loop.image.balancer
        // A link's debt outlasts its moves, or partitions that fit in one fetch would never be throttled.
        rates = rates.filter { state[$0.key.task]?.isRunning == true }
        var table: MoveThrottles.Rates = [:]
        for (link, share) in MoveRates.shares(
            of: loop.nodeID, in: loop.image, pace: pacer.bytesPerSecond, writes: writeRate)
        {
            let rate = rates[link] ?? ByteRate()
            rate.limit(to: share.bytesPerSecond, endsWait: false)
            rates[link] = rate
            for partition in share.partitions { table[link.follower, default: [:]][partition] = rate }
        }
        loop.broker.throttles.moves.replace(with: table)
        let limits = state.moves.filter { $0.copyingLocally.contains(loop.nodeID) }.compactMap { move in
            state[move.task]?.bytesPerSecond.map { MoveRates.allowance($0, for: [move], writes: writeRate) }
        }
        loop.broker.throttles.logDirectories.limit(
            to: limits.reduce(loop.configs[ReplicationProperties.alterLogDirsIOMaxBytesPerSecond], min))
    }

    private func requestDirectories(for moves: [ReplicaMove]) {
        let previous = exchange(&requested, with: [:])
        for move in moves {
            guard let path = move.directories[loop.nodeID] else { continue }
            requested[move.partition] = path
            // If the directory has failed since the plan, the replica stays where it is, and the next plan sees that.
            if previous[move.partition] != path { _ = mover.move(move.partition, to: path) }
        }
    }

    /// Reports the copies between directories that have ended.
    private func reportLocalCopies() {
        guard !requested.isEmpty, !isReporting, !loop.isStopped else { return }
        var step = BalancerStep(loop.image.balancer)
        for (index, move) in step.state.moves.enumerated() where move.copyingLocally.contains(loop.nodeID) {
            guard key(of: move.partition).map(mover.hasMove) == false else { continue }
            step.state.moves[index].directories[loop.nodeID] = nil
            isReporting = true
        }
        guard isReporting else { return }
        controller.submit(.balancer(.step(step))) { [unowned self] _ in
            loop.after(ms: Self.retryMs) { [unowned self] in isReporting = false }
        }
    }
}
