import Client
import ClientSessions
import Vocabulary

/// A group member with automatic commits. Its handler sometimes throws, and it pauses partitions.
final class ConsumingApplication: Application {
    private unowned let workload: ApplicationWorkload
    private let session: ConsumerSession
    private var held: [ProcessingLedger.Input] = []
    private var paused: [TopicPartition] = []
    private var announced: Set<TopicPartition> = []

    private var world: World { workload.world }
    var sessions: [any ClientSession] { [session] }

    init(_ workload: ApplicationWorkload) {
        (self.workload, session) = (workload, workload.makeConsumer(group: "readers", isTransactional: false))
    }

    func shutDown() { session.close(by: world.now.adding(milliseconds: 5000)) }

    func act() -> Bool {
        let partitions = session.partitions
        if world.workload.once(in: 10) {
            // `run` returns the records at once, and a loop leaves that to the next one.
            if held.count % 2 == 0 { partitions.returnUnconfirmed() } else { partitions.changeReader() }
        } else {
            workload.read.processed.formUnion(held)
            partitions.confirm()
        }
        partitions.setPaused(false, paused)
        paused = partitions.places.filter { _ in world.workload.once(in: 40) }
        partitions.setPaused(true, paused)
        if let event = partitions.nextRebalance() {
            if event.kind == .assigned {
                announced.formUnion(event.places)
            } else {
                announced.subtract(event.places)
            }
            partitions.finishRebalance()
        }
        held = workload.read(session, into: workload.read) { [self] _, place, _ in
            if !announced.contains(place) { world.fail("records follow their assignment event", "\(place)") }
        }
        return true
    }
}

/// The manual's exactly-once copy. Each transaction writes one record, which stands for all that it has read.
final class CopyingApplication: Application {
    private enum Step { case read, wait, write, commit, abort, exit }

    private unowned let workload: ApplicationWorkload
    private let consumer: ConsumerSession
    private let producer: ProducerSession
    private var next: Step = .read
    private var inputs: [ProcessingLedger.Input] = []
    private var transaction: ModelTransaction = ModelTransaction()
    private var offsets: ConsumedOffsets?

    private var world: World { workload.world }
    var sessions: [any ClientSession] { [consumer, producer] }

    init(_ workload: ApplicationWorkload, id: String) {
        (self.workload, consumer, producer) = (
            workload, workload.makeConsumer(group: "copiers", isTransactional: true),
            workload.makeProducer(transactionalID: id)
        )
    }

    func shutDown() {
        consumer.close(by: world.now.adding(milliseconds: 5000))
        producer.close(by: world.now.adding(milliseconds: 5000))
    }

    func act() -> Bool {
        switch exchange(&next, with: .wait) {
        case .exit: return false
        case .wait: break
        case .read: begin()
        case .write: write()
        case .commit: commit()
        case .abort:
            consumer.didEndTransaction(offsets, isCommitted: false)
            producer.abort { [unowned self] _ in next = .read }
        }
        return true
    }

    private func begin() {
        consumer.partitions.confirm()
        (inputs, transaction, offsets) = (
            workload.read(consumer, into: workload.copied) { _, _, _ in }, ModelTransaction(), nil
        )
        if inputs.isEmpty { next = .read } else { producer.begin(then: continuing(with: .write)) }
    }

    private func write() {
        let (record, didAppend) = workload.makeCopy(of: inputs, in: transaction)
        let finish: Completion<StoredRecord> = continuing(with: world.workload.once(in: 8) ? .abort : .commit)
        { didAppend($0.offset) }
        if !producer.append(
            record, to: ApplicationWorkload.outputTopic, from: nil, at: world.now, then: finish)
        {
            next = .abort
        }
    }

    private func commit() {
        do { offsets = try consumer.offsetsForTransaction() } catch { return next = .abort }
        transaction.requestCommit()
        producer.commit(
            with: offsets,
            then: continuing(with: .read) { [unowned self] in
                consumer.didEndTransaction(offsets, isCommitted: true)
                world.check("an application's commit") { () throws(Violation) in
                    try transaction.resolve(isCommitted: true, by: "its result")
                }
            })
    }

    private func continuing<Value>(with step: Step, _ succeed: @escaping (Value) -> Void = { _ in })
        -> Completion<Value>
    {
        { [unowned self] result in
            switch result {
            case .success(let value):
                next = step
                succeed(value)
            case .failure(let error):
                world.note(.world, "a copy fails:", text: "\(error)")
                next = error == .cluster(.broker(.producerFenced, nil)) ? .exit : .abort
            }
        }
    }
}
