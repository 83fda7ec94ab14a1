import BrokerRuntime
import CommitLog
import Journal
import Partitions
import Ports
import Requests
import Vocabulary

/// Drives the journal writes of one loop, and remembers which partitions wait for which write.
final class JournalWriter {
    private struct Wait {
        let write: UInt64
        let partition: Partition
    }

    private let loop: LoopEnvironment
    private var durable: WorkList<Partition> = WorkList()
    private var waits: [Wait] = []
    /// Each begins after its write, so that it delays no acknowledgement of these records.
    private var writebacks: [(wait: Wait, writeback: Partition.Writeback)] = []
    /// The disks with appends since the last `writeAll`.
    private var appendedTo: [BrokerDisk] = []

    /// By log directory.
    private var tails: [TailWriter] = []

    init(loop: LoopEnvironment, requestSync: @escaping (Partition) -> Void) {
        self.loop = loop
        tails = loop.broker.disks.map { TailWriter($0, loop: loop, requestSync: requestSync) }
    }

    /// Also for records that the journal did not take. It may then need to grow.
    func add(_ partition: Partition, _ appended: Partition.Appended) {
        if let write = appended.journalWrite {
            waits.append(Wait(write: write, partition: partition))
            if let writeback = appended.writeback { writebacks.append((waits[waits.count - 1], writeback)) }
        }
        add(partition.disk)
    }

    func add(_ disk: BrokerDisk) {
        if !appendedTo.contains(where: { $0 === disk }) { appendedTo.append(disk) }
    }

    var hasAppends: Bool { !appendedTo.isEmpty }

    func writeAll() {
        if appendedTo.isEmpty { return }
        for disk in appendedTo { write(disk) }
        // The directories share a budget, so all of them may have to write.
        for writer in tails {
            if appendedTo.contains(where: { $0 === writer.disk }) { writer.didAppend() }
            writer.start()
        }
        appendedTo.removeAll(keepingCapacity: true)
    }

    /// A write of this loop has ended. Starts the next, and notifies the other loops.
    /// - Returns: the last durable write, if this loop waits for it.
    func written(_ disk: BrokerDisk, _ ticket: Journal.Ticket, _ error: DiskError?) -> UInt64? {
        if let error {
            loop.post(.control(DiskEvent.journalFailed(disk, error)))
            return nil
        }
        let (upTo, waiting) = journal(of: disk).ended(ticket, now: loop.now)
        write(disk)
        var others = waiting & ~loop.id.bit
        while others != 0 {
            loop.post(
                Mail(LogProgress.journalWritten(disk, upTo: upTo), to: LoopID(others.trailingZeroBitCount)))
            others &= others - 1
        }
        return waiting & loop.id.bit != 0 ? upTo : nil
    }

    func takeDurable(on disk: BrokerDisk, upTo write: UInt64) -> [Partition] {
        var kept = 0
        for index in waits.indices {
            if waits[index].write <= write, waits[index].partition.disk === disk {
                durable.append(waits[index].partition)
            } else {
                if kept < index { waits.swapAt(kept, index) }
                kept += 1
            }
        }
        waits.removeLast(waits.count - kept)
        if !writebacks.isEmpty { beginWritebacks(on: disk, upTo: write) }
        return durable.take()
    }

    private func beginWritebacks(on disk: BrokerDisk, upTo write: UInt64) {
        let writer = tails.first { $0.disk === disk }
        defer { writer?.start() }
        writebacks.removeAll { wait, writeback in
            guard wait.partition.disk === disk, wait.write <= write else { return false }
            switch writeback {
            case .range(let range): loop.turn.emit(.writeBack(range))
            case .tail(let entry): writer?.add(entry)
            }
            return true
        }
    }

    /// A journal that cannot grow for lack of space keeps its size.
    func grew(_ disk: BrokerDisk, by write: DurableWrite, _ error: DiskError?) {
        guard let error else { return journal(of: disk).grew(by: write) }
        journal(of: disk).cannotGrow()
        if error.reason != .noSpace { loop.post(.control(DiskEvent.journalFailed(disk, error))) }
    }

    private func write(_ disk: BrokerDisk) {
        let journal = journal(of: disk)
        while let (write, ticket) = journal.nextWrite(now: loop.now) {
            loop.turn.emit(
                .sync(
                    SyncRequest(
                        disk: journal.disk, write: write, owner: .journal(disk, ticket), loop: loop.id)))
        }
        // The last free space is left to the records.
        let mayGrow =
            journal.disk !== disk.disk
            || disk.available - journal.stepBytes > loop.broker.config.diskThrottleFreeBytes
        if mayGrow, let growth = journal.nextGrowth() {
            disk.took(growth.bytes.count)
            let owner = SyncOwner.journalGrowth(disk, growth)
            loop.turn.emit(.sync(SyncRequest(disk: journal.disk, write: growth, owner: owner, loop: loop.id)))
        }
        if journal.takeRoundDue(mayGrow: mayGrow) { loop.post(.control(DiskEvent.journalFills(disk))) }
    }

    private func journal(of disk: BrokerDisk) -> Journal {
        guard let journal = disk.journal else { invariantFailed("\(disk.disk.name) has no journal") }
        return journal
    }
}
