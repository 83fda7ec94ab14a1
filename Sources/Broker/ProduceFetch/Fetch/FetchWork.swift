import BrokerRuntime
import CommitLog
import Journal
import Partitions
import Ports
import Requests
import Vocabulary

/// A place that is to be looked up in files. Others who know the session may change what its slot stands for meanwhile: what is found
/// counts only for that partition and offset.
struct FetchLookUp: Sendable {
    let slot: Int
    let partition: Partition
    let offset: Offset
    var lookUp: LogLookUp
}

/// The reads of a Fetch request that would block its loop: they miss the page cache, or have many checksums to verify.
final class FetchWork: Work, @unchecked Sendable {
    /// Other work gets its turn after so many bytes.
    static let sliceBytes: Int = 500_000

    private let lookUps: [FetchLookUp]
    private(set) var outcomes: [(wanted: FetchLookUp, outcome: Result<LogSlice?, LogError>)] = []
    private var bytesLeft: Int
    private var hasRecords: Bool = false
    /// Since the work last returned to its loop.
    private var prefetchedBytes: Int = 0
    /// The work returns to its loop when `bytesLeft` has fallen to this.
    private var sliceEnd: Int = .min

    /// - Parameter maxBytes: of the response. A look-up reads its records, so those that cannot fit are left for a later request.
    init(_ lookUps: [FetchLookUp], maxBytes: Int) { (self.lookUps, bytesLeft) = (lookUps, max(1, maxBytes)) }

    func step() -> Bool { lookUpNext(mayWait: true) && hasMoreInSlice }

    private var hasMoreInSlice: Bool { outcomes.count < lookUps.count && (bytesLeft > sliceEnd || bytesLeft <= 0) }

    /// - Returns: false if it would have to wait for the disk.
    private func lookUpNext(mayWait: Bool) -> Bool {
        var wanted = lookUps[outcomes.count]
        if hasRecords { wanted.lookUp.enforceLimit() }
        if mayWait { wanted.lookUp.prefetches = wanted.partition.disk.writeBudget.device.isSlow }
        let outcome: Result<LogSlice?, LogError> = bytesLeft > 0 ? Result(running: wanted.lookUp, mayWait: mayWait) : .success(nil)
        if !mayWait, outcome.wouldWait { return false }
        if case .success(let slice?) = outcome {
            (bytesLeft, hasRecords) = (bytesLeft - slice.byteCount, true)
            if slice.wasPrefetched { prefetchedBytes += slice.byteCount }
        }
        outcomes.append((wanted, outcome))
        return true
    }

    /// Cached records are verified on the loop, a slice in each turn, so that they never queue behind the disk.
    func run(on loop: LoopEnvironment, for wait: FetchWait, completion: @escaping () -> Void) {
        if wait.isCold(at: loop.now) {
            return run(on: loop, in: WorkPlace(maintaining: lookUps.map(\.partition.disk)), for: wait, completion: completion)
        }
        let nextTurn = LoopCallback<Void>(on: loop.id) { [self, unowned loop] in
            if wait.isComplete { return }
            sliceEnd = bytesLeft - Self.sliceBytes
            repeat {
                if !lookUpNext(mayWait: false) { wait.noteCacheMiss(at: loop.now) }
            } while !wait.isCold(at: loop.now) && hasMoreInSlice
            outcomes.count < lookUps.count ? run(on: loop, for: wait, completion: completion) : completion()
        }
        loop.post(nextTurn.mail(()))
    }

    /// While the directory has commits, a consumer's slices take turns in its background budget. A follower's never do.
    private func run(on loop: LoopEnvironment, in place: WorkPlace, for wait: FetchWait, completion: @escaping () -> Void) {
        let budget: WriteBudget = lookUps[outcomes.count].partition.disk.writeBudget
        let isPaced: Bool = wait.set.follower == nil && budget.hasCommits(at: loop.now)
        if isPaced, hasRecords, wait.isHurried || loop.now >= wait.deadline { bytesLeft = 0 }
        let takesTurn: Bool = isPaced && bytesLeft > 0
        let readSlice = { [self, unowned loop] in
            let bytesBefore: Int = bytesLeft
            sliceEnd = takesTurn ? bytesLeft - Self.sliceBytes : .min
            loop.work.run(self, in: place, for: wait.connection) { [self, unowned loop] in
                let prefetched: Int = exchange(&prefetchedBytes, with: 0)
                if prefetched > 0 { wait.noteCacheMiss(at: loop.now) }
                // Only a prefetch tells what came from the disk.
                if takesTurn { budget.didRead(budget.device.isSlow ? prefetched : bytesBefore - bytesLeft, reserved: Self.sliceBytes, at: loop.now) }
                outcomes.count < lookUps.count ? run(on: loop, in: place, for: wait, completion: completion) : completion()
            }
        }
        // A turn may come after the deadline, or a short `fetch.max.wait.ms` would escape the budget.
        let start: Instant = takesTurn ? budget.reserveRead(Self.sliceBytes, at: loop.now) : loop.now
        guard start > loop.now else { return readSlice() }
        loop.timers.schedule(at: start, readSlice)
    }
}

extension Result<LogSlice?, LogError> {
    init(running lookUp: LogLookUp, mayWait: Bool) {
        do throws(LogError) { self = .success(try lookUp.run(mayWait: mayWait)) } catch { self = .failure(error) }
    }

    /// Its files are not in memory.
    var wouldWait: Bool { if case .failure(.disk(let error)) = self { error.reason == .wouldWait } else { false } }
}
