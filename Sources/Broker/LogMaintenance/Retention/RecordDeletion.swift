import BrokerRuntime
import CommitLog
import Partitions
import Ports
import Vocabulary

/// Moves the start of logs up, as DeleteRecords asks, and writes that down: what was deleted does not come back when the broker is killed.
final class RecordDeletion: Work, @unchecked Sendable {
    struct Target {
        let partition: Partition
        /// Its log directory's; nil: it is offline.
        let checkpoints: Checkpoints?
        /// The first offset that stays; -1: the high watermark.
        let offset: Int64
    }

    /// What came of a target.
    struct Outcome {
        var result: Result<Offset, ErrorCode>
        var wake: UInt64 = 0
        var failure: DiskError?
    }

    let targets: [Target]
    private(set) var outcomes: [Outcome] = []
    private let now: Timestamp
    private var cuts = [ObjectIdentifier: UInt64]()

    init(_ targets: [Target], now: Timestamp) {
        self.targets = targets
        self.now = now
        outcomes.reserveCapacity(targets.count)
    }

    func step() -> Bool {
        if outcomes.count < targets.count {
            outcomes.append(delete(targets[outcomes.count]))
            return true
        }
        writeDown()
        return false
    }

    private func delete(_ target: Target) -> Outcome {
        if let checkpoints = target.checkpoints, cuts[ObjectIdentifier(checkpoints)] == nil {
            cuts[ObjectIdentifier(checkpoints)] = checkpoints.cuts
        }
        do throws(Partition.Failure) {
            let start = try target.partition.storage.deleteRecords(before: target.offset == -1 ? nil : Offset(target.offset), now: now)
            return Outcome(result: .success(start), wake: target.partition.startMoved(to: start))
        } catch {
            // A full disk is retriable here: in this API, POLICY_VIOLATION means that the topic is compacted.
            return Outcome(result: .failure(error.diskError == nil ? error.code : .kafkaStorageError), failure: error.diskError)
        }
    }

    /// One sync for each log directory, whatever was asked for.
    private func writeDown() {
        var rest = Array(targets.indices)
        while let first = rest.first {
            let checkpoints = targets[first].checkpoints
            let same = rest.filter { targets[$0].checkpoints === checkpoints }
            rest.removeAll { targets[$0].checkpoints === checkpoints }
            var marks: [(partition: TopicPartition, topicID: TopicID, marks: LogMarks)] = []
            for index in same {
                guard case .success(let start) = outcomes[index].result else { continue }
                let partition = targets[index].partition
                marks.append((partition.id, partition.topicID, LogMarks(startOffset: start)))
            }
            if marks.isEmpty { continue }
            do throws(DiskError) {
                guard let checkpoints else { throw DiskError(.offline, "write", CheckpointJournal.fileName) }
                try checkpoints.note(marks, seenAfter: cuts[ObjectIdentifier(checkpoints)]!)
            } catch {
                for index in same where (try? outcomes[index].result.get()) != nil {
                    outcomes[index].result = .failure(.kafkaStorageError)
                    outcomes[index].failure = error
                }
            }
        }
    }
}
