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
    let lookUp: LogLookUp
}

/// Looks into files that are not in memory, for a Fetch request.
final class FetchWork: Work, @unchecked Sendable {
    private let lookUps: [FetchLookUp]
    private(set) var outcomes: [(wanted: FetchLookUp, outcome: Result<LogSlice?, LogError>)] = []
    private var bytesLeft: Int
    /// The work returns to its loop when `bytesLeft` has fallen to this.
    private var sliceEnd: Int = .min

    /// - Parameter maxBytes: of the response. A look-up reads its records, so those that cannot fit are left for a later request.
    init(_ lookUps: [FetchLookUp], maxBytes: Int) { (self.lookUps, bytesLeft) = (lookUps, max(1, maxBytes)) }

    func step() -> Bool {
        let wanted = lookUps[outcomes.count]
        let outcome: Result<LogSlice?, LogError> = bytesLeft > 0 ? Result(running: wanted.lookUp, mayWait: true) : .success(nil)
        if case .success(let slice?) = outcome { bytesLeft -= slice.byteCount }
        outcomes.append((wanted, outcome))
        return outcomes.count < lookUps.count && (bytesLeft > sliceEnd || bytesLeft <= 0)
    }

    /// A consumer's reads yield to the journal after each megabyte, until the request's deadline. A follower's never do.
    func run(on loop: LoopEnvironment, in place: WorkPlace, for wait: FetchWait, completion: @escaping () -> Void) {
        guard wait.set.follower == nil, !wait.isHurried, loop.now < wait.deadline,
            let journal = lookUps[outcomes.count].partition.disk.journal, let pacer = journal.activePacer(at: loop.now)
        else {
            sliceEnd = .min
            return loop.work.run(self, in: place, for: wait.connection, completion: completion)
        }
        let readSlice = { [self, unowned loop] in
            let (began, bytesBefore) = (loop.now, bytesLeft)
            sliceEnd = bytesLeft - 1_000_000
            journal.pace { $0.stepBegan(at: began) }
            loop.work.run(self, in: place, for: wait.connection) { [self, unowned loop] in
                journal.pace { $0.stepEnded(began: began, now: loop.now, readBytes: bytesBefore - bytesLeft) }
                outcomes.count < lookUps.count ? run(on: loop, in: place, for: wait, completion: completion) : completion()
            }
        }
        guard let end = pacer.readPauseEnd(at: loop.now) else { return readSlice() }
        loop.timers.schedule(at: min(end, wait.deadline), readSlice)
    }
}

extension Result<LogSlice?, LogError> {
    init(running lookUp: LogLookUp, mayWait: Bool) {
        do throws(LogError) { self = .success(try lookUp.run(mayWait: mayWait)) } catch { self = .failure(error) }
    }

    /// Its files are not in memory.
    var wouldWait: Bool { if case .failure(.disk(let error)) = self { error.reason == .wouldWait } else { false } }
}
