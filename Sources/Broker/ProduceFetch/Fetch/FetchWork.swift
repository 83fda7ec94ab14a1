import BrokerRuntime
import CommitLog
import Partitions
import Ports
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

    /// - Parameter maxBytes: of the response. A look-up reads its records, so those that cannot fit are left for a later request.
    init(_ lookUps: [FetchLookUp], maxBytes: Int) { (self.lookUps, bytesLeft) = (lookUps, max(1, maxBytes)) }

    func step() -> Bool {
        let wanted = lookUps[outcomes.count]
        let outcome: Result<LogSlice?, LogError> = bytesLeft > 0 ? Result(running: wanted.lookUp, mayWait: true) : .success(nil)
        if case .success(let slice?) = outcome { bytesLeft -= slice.byteCount }
        outcomes.append((wanted, outcome))
        return outcomes.count < lookUps.count
    }
}

extension Result<LogSlice?, LogError> {
    init(running lookUp: LogLookUp, mayWait: Bool) {
        do throws(LogError) { self = .success(try lookUp.run(mayWait: mayWait)) } catch { self = .failure(error) }
    }

    /// Its files are not in memory.
    var wouldWait: Bool { if case .failure(.disk(let error)) = self { error.reason == .wouldWait } else { false } }
}
