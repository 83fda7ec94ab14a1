package import BrokerRuntime
import CoordinatorRuntime
import Requests
import Transactions
import Vocabulary

/// Holds back commit markers while a restore point takes its offsets, so that each transaction has all its markers
/// before them, or none. Producers still get their EndTxn responses.
package final class CommitHold {
    typealias Shard = TransactionCoordinator.Shard

    package enum Request: LoopMessage {
        /// The callback receives the number of transaction shards that have no commit in progress.
        case holdCommits(LoopCallback<Int>)
        /// The callback receives whether every commit since `holdCommits` was held back.
        case releaseCommits(LoopCallback<Bool>)
    }

    /// After that the restore point fails, and the commits continue.
    private static let holdMaxMs: Int64 = 2000
    private static let drainMaxMs: Int64 = 1000
    private static let pollMs: Int64 = 2

    private let loop: LoopEnvironment
    private unowned let runtime: CoordinatorRuntime<TransactionShard>
    private unowned let markers: MarkerSender
    private var shards: [Shard] = []
    private var hadShards: Bool = false
    private var held: [(shard: Shard, ending: TransactionEnding)] = []
    private var timeout: LoopTimers.Timer?

    init(
        loop: LoopEnvironment, runtime: CoordinatorRuntime<TransactionShard>,
        markers: MarkerSender
    ) {
        (self.loop, self.runtime, self.markers) = (loop, runtime, markers)
    }

    func handle(_ request: Request) {
        switch request {
        case .holdCommits(let callback): begin(callback)
        case .releaseCommits(let callback): loop.post(callback.mail(end()))
        }
    }

    private func begin(_ callback: LoopCallback<Int>) {
        _ = end()
        shards = runtime.loadedShards().shards
        hadShards = !shards.isEmpty
        let timer = loop.timers.schedule(at: loop.now.adding(milliseconds: Self.holdMaxMs)) {
            [unowned self] in _ = end()
        }
        timeout = timer
        awaitCommits(of: timer, until: loop.now.adding(milliseconds: Self.drainMaxMs), callback)
    }

    private func awaitCommits(
        of timer: LoopTimers.Timer, until deadline: Instant, _ callback: LoopCallback<Int>
    ) {
        guard timeout === timer, loop.now < deadline else { return loop.post(callback.mail(0)) }
        if shards.reduce(0, { $0 + $1.machine.committingCount }) == held.count
            + markers.commitsAwaitingLeaders
            || Canary.splitsTransactions.isChosen
        {
            return loop.post(callback.mail(shards.count))
        }
        loop.timers.schedule(at: loop.now.adding(milliseconds: Self.pollMs)) { [unowned self] in
            awaitCommits(of: timer, until: deadline, callback)
        }
    }

    /// - Returns: the endings that may be sent now.
    func filter(_ endings: [TransactionEnding], of shard: Shard) -> [TransactionEnding] {
        guard timeout != nil, !endings.isEmpty, shards.contains(where: { $0 === shard }),
            !Canary.splitsTransactions.isChosen
        else { return endings }
        held += endings.filter(\.isCommit).map { (shard, $0) }
        return endings.filter { !$0.isCommit }
    }

    /// - Returns: false if the hold had timed out, or a shard was reloaded without it.
    private func end() -> Bool {
        let isIntact = (timeout != nil || !hadShards) && shards.allSatisfy(runtime.isCurrent)
        loop.timers.cancel(timeout.take())
        shards = []
        for (shard, ending) in exchange(&held, with: []) where runtime.isCurrent(shard) {
            runtime.afterCommit(of: shard.wholeState) { [unowned markers] in
                if $0 == nil { markers.send([ending], of: shard) }
            }
        }
        return isIntact
    }
}
