import ClientSessions
import Vocabulary

/// Tasks that share a producer. Each submits some records and flushes.
final class ProducingApplication: Application {
    private final class Task {
        let submitter: Submitter
        var unstoredCount: Int = 0
        var state: (isFlushing: Bool, isFlushed: Bool) = (false, false)

        init(_ number: Int) { submitter = Submitter(number) }
    }

    private unowned let workload: ApplicationWorkload
    private let session: ProducerSession
    private let tasks: [Task] = (0..<3).map(Task.init)
    private var lastStored: [TopicPartition: (number: Int, offset: Int64)] = [:]
    private var submittedCount: Int = 0

    private var world: World { workload.world }
    var sessions: [any ClientSession] { [session] }

    init(_ workload: ApplicationWorkload) { (self.workload, session) = (workload, workload.makeProducer()) }

    func shutDown() { session.close(by: world.now.adding(milliseconds: 5000)) }

    func act() -> Bool {
        let task = tasks.randomElement(using: &world.workload)!
        if task.state.isFlushed {
            if session.takeFailure(for: task.submitter) == nil {
                workload.flushCount += 1
                if task.unstoredCount > 0 {
                    world.fail("a flush confirms only stored records", "\(task.unstoredCount) are not")
                }
            }
            (task.unstoredCount, task.state) = (0, (false, false))
        }
        guard !task.state.isFlushing, let log = workload.writableLogs.randomElement(using: &world.workload)
        else { return true }
        for _ in 0..<world.random(1...3) { submit(to: log, from: task) }
        if world.workload.once(in: 2) {
            task.state.isFlushing = true
            session.flush(for: task.submitter) { task.state.isFlushed = true }
        }
        return true
    }

    private func submit(to log: RecordLedger, from task: Task) {
        let (record, didAppend) = RecordFactory(log: log).make(in: nil)
        submittedCount += 1
        let isAccepted = session.append(record, to: log.topicName, from: task.submitter, at: world.now) {
            [unowned self, submittedCount] result in
            guard case .success(let stored) = result else { return }
            task.unstoredCount -= 1
            didAppend(stored.offset)
            guard let last = lastStored.updateValue((submittedCount, stored.offset), forKey: log.id),
                !log.spec.isRecreated, !log.mayRepeatBatches,
                (last.number < submittedCount) != (last.offset < stored.offset),
                !log.wasDeleted(min(last.offset, stored.offset))
            else { return }
            world.fail(
                "a producer keeps its order",
                "\(log.id) has swapped offsets \(last.offset) and \(stored.offset)")
        }
        if isAccepted { task.unstoredCount += 1 }
    }
}
