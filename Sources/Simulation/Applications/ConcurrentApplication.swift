import Client
import ClientSessions
import Vocabulary

/// A group member whose handlers run concurrently, and finish in any order. Now and then one of them seeks back to
/// its record or throws, or the run is cancelled. A seek retries or skips some failed records.
final class ConcurrentApplication: Application {
    private typealias Records = ConcurrentRecords<(input: ProcessingLedger.Input, key: UInt8)>

    private static let concurrency: Int = 40

    private unowned let workload: ApplicationWorkload
    private let session: ConsumerSession
    private var records: Records
    private var running: [Records.Job] = []

    private var world: World { workload.world }
    var sessions: [any ClientSession] { [session] }

    init(_ workload: ApplicationWorkload) {
        (self.workload, session) = (workload, workload.makeConsumer(group: "readers", isTransactional: false))
        records = Records(session.partitions, concurrency: Self.concurrency)
    }

    func shutDown() { session.close(by: world.now.adding(milliseconds: 5000)) }

    func act() -> Bool {
        if world.workload.once(in: 30) || records.failed != nil && !records.isRunning {
            records.end()
            if !records.isRunning, let job = records.failed, let input = job.record?.input,
                !world.workload.once(in: 3)
            {
                let skips: Bool = world.workload.once(in: 2)
                if skips { workload.read.processed.insert(input) }
                session.partitions.seek(job.place, to: .offset(Offset(input.offset + (skips ? 1 : 0))))
            }
            // As `Consumer` does at the start of each run.
            session.partitions.changeReader()
            (records, running) = (Records(session.partitions, concurrency: Self.concurrency), [])
        }
        for _ in 0..<20 {
            finishMost()
            if session.partitions.nextRebalance() == nil {
                read()
            } else if !records.isRunning, records.failed == nil {
                session.partitions.finishRebalance()
            }
            startReady()
        }
        return true
    }

    private func finishMost() {
        for job in exchange(&running, with: []).shuffled(using: &world.workload) {
            guard let record = job.record, !world.workload.once(in: 3) else {
                running.append(job)
                continue
            }
            if world.workload.once(in: 500) {
                records.fail(job)
                continue
            }
            if world.workload.once(in: 100) {
                records.seek(job.place, to: .offset(Offset(record.input.offset)), by: job)
            } else {
                workload.read.processed.insert(record.input)
            }
            records.finish(job)
        }
        startReady()
    }

    private func startReady() {
        while let job = records.start() {
            let isSameKey = { (other: Records.Job) -> Bool in
                other.record?.key == job.record?.key && other.place == job.place
            }
            if running.count == Self.concurrency || running.contains(where: isSameKey) {
                world.fail("a key has one handler at a time", "\(job.place)")
            }
            running.append(job)
        }
    }

    private func read() {
        guard records.room > 0, records.failed == nil else { return }
        _ = workload.read(session, into: workload.read, atMost: records.room, seeks: true) {
            [self] input, place, checkpoint in
            let key: UInt8 = UInt8(input.offset % 23)
            records.add((input, key), key: [key], in: place, checkpoint: checkpoint)
        }
    }
}
