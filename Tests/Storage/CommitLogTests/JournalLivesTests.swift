import Journal
import Ports
import Records
import SimulatedDisk
import TestSeeds
import Testing
import Vocabulary

@testable import CommitLog

/// Random lives of a directory of logs whose records a journal makes durable, on disks whose power fails.
struct JournalLivesTests {
    /// A partition as who appends to it sees it.
    private struct Known {
        var topicID: TopicID
        var written: [Int64: BatchHeader] = [:]
        var acknowledged: Offset = 0
        /// What a write of the journal will make durable.
        var pending: [(write: UInt64, end: Offset)] = []
        var epoch: Int32 = 0
    }

    private struct UnderWay {
        let ticket: Journal.Ticket
        let sync: PendingSync
    }

    private final class Life {
        let disk = SimulatedDisk()
        let journalDisk: SimulatedDisk
        var generator: SeededGenerator
        var directory: LogDirectory!
        var journal: Journal!
        var logs: [TopicPartition: Log] = [:]
        var known: [TopicPartition: Known] = [:]
        private var underWay: [UnderWay] = []
        private var lastTopic: UInt64 = 0
        let seed: UInt64
        private(set) var restoredBytes: Int64 = 0
        private static let places = (0..<3).map { TopicPartition(topic: "orders", partition: $0) }

        init(seed: UInt64) {
            self.seed = seed
            generator = SeededGenerator(seed: seed)
            journalDisk = seed % 3 == 0 ? SimulatedDisk(name: "/journals") : disk
        }

        private func chance(_ count: Int) -> Bool { Int.random(in: 0..<count, using: &generator) == 0 }

        private var config: LogConfig {
            var config = LogConfig()
            config.segmentBytes = 6000
            config.indexIntervalBytes = 300
            return config
        }

        // MARK: - Starting

        func start() throws {
            let identity = DirectoryIdentity(clusterID: "c", nodeID: 1, directoryID: UUID128(high: 1, low: 2))
            directory = try LogDirectory.open(disk, identity: identity)
            journal = try directory.beginJournal(
                on: journalDisk, id: UUID128(using: &generator), settings: Journal.Settings(bytesMax: 64 << 12))!
            directory.checkpoints.keep(only: known.sorted { $0.key < $1.key }.map { ($0.key, $0.value.topicID) })
            try directory.checkpoints.begin()
            restoredBytes += directory.journalReport?.bytesRestored ?? 0
            for place in Self.places {
                guard let topicID = known[place]?.topicID else {
                    try make(place)
                    continue
                }
                let (log, _) = try Log.open(
                    disk: disk, checkpoints: directory.checkpoints, topicPartition: place, topicID: topicID, config: config,
                    start: directory.recoveryStart(of: place, topicID), now: 0)
                try log.syncAll()
                logs[place] = log
                try verify(place)
            }
        }

        private func make(_ place: TopicPartition, _ old: TopicID = .zero, returns: Bool = false) throws {
            lastTopic += 1
            let topicID = returns ? old : TopicID(high: 7, low: lastTopic)
            let log = try Log.create(
                disk: disk, checkpoints: directory.checkpoints, topicPartition: place, topicID: topicID, config: config, now: 0)
            try log.syncAll()
            logs[place] = log
            known[place] = Known(topicID: topicID)
        }

        private func verify(_ place: TopicPartition) throws {
            let log = logs[place]!
            #expect(log.endOffset >= known[place]!.acknowledged, "seed \(seed): \(place)")
            var next = log.startOffset.value
            for header in try log.headers() {
                #expect(known[place]!.written[header.baseOffset] == header, "seed \(seed): \(place) \(header.baseOffset)")
                #expect(header.baseOffset <= next, "seed \(seed)")
                next = header.nextOffset
            }
            #expect(next == log.endOffset.value, "seed \(seed)")
            known[place]!.written = known[place]!.written.filter { $0.key < next }
            known[place]!.acknowledged = log.endOffset
            known[place]!.pending = []
        }

        // MARK: - Living

        func live() throws {
            for _ in 0..<Int.random(in: 1...60, using: &generator) {
                let place = Self.places.randomElement(using: &generator)!
                switch Int.random(in: 0..<20, using: &generator) {
                case 0..<9: try append(to: place)
                case 9..<12: try beginWrites()
                case 12..<16: try endWrite()
                case 16: try cut(place)
                case 17 where chance(4):
                    _ = try directory.markDeleted(place, topicID: known[place]!.topicID)
                    // Deleted, or moved away, and then it may come back.
                    let returns = chance(2)
                    directory.checkpoints.forget(place, known[place]!.topicID)
                    try make(place, known[place]!.topicID, returns: returns)
                case 18 where chance(2): try deleteOld(place)
                case 18: try settle()
                default: try grow()
                }
            }
        }

        private func append(to place: TopicPartition) throws {
            let log = logs[place]!
            let from = log.endOffset
            let size = chance(5) ? 1500 : 30
            let batches = (0..<Int.random(in: 1...3, using: &generator)).map { batch($0 + 1, size: size, time: from.value) }
            let number = try log.append(all: batches, epoch: known[place]!.epoch, into: chance(8) ? nil : journal)
            for header in try log.headers(from: from) { known[place]!.written[header.baseOffset] = header }
            if let number {
                known[place]!.pending.append((number, log.endOffset))
            } else {
                try log.syncAll()
                known[place]!.acknowledged = log.endOffset
            }
        }

        private func beginWrites() throws {
            while let (write, ticket) = journal.nextWrite() {
                try journalDisk.write([write.bytes], to: write.file, at: write.position)
                underWay.append(UnderWay(ticket: ticket, sync: journalDisk.beginSync(.file(write.file))))
            }
        }

        /// They end in any order.
        private func endWrite() throws {
            guard let index = underWay.indices.randomElement(using: &generator) else { return }
            let ended = underWay.remove(at: index)
            try journalDisk.endSync(ended.sync)
            let (upTo, _) = journal.ended(ended.ticket)
            for place in Self.places {
                while let first = known[place]!.pending.first, first.write <= upTo {
                    known[place]!.pending.removeFirst()
                    known[place]!.acknowledged = max(known[place]!.acknowledged, first.end)
                }
            }
        }

        /// What a follower does with records that its new leader does not have.
        private func cut(_ place: TopicPartition) throws {
            let log = logs[place]!
            let offset = Offset(Int64.random(in: log.startOffset.value...log.endOffset.value, using: &generator))
            try log.truncate(to: offset, now: 0)
            let end = log.endOffset
            known[place]!.written = known[place]!.written.filter { $0.key < end.value }
            known[place]!.acknowledged = min(known[place]!.acknowledged, end)
            known[place]!.pending = known[place]!.pending.map { ($0.write, min($0.end, end)) }
            known[place]!.epoch += 1
        }

        /// Retention, which need not wait until anything is synced.
        private func deleteOld(_ place: TopicPartition) throws {
            let log = logs[place]!
            let start = Int64.random(in: log.startOffset.value...log.endOffset.value, using: &generator)
            _ = try log.deleteRecords(before: Offset(start), now: 0)
            _ = try log.removeDeletedFiles(now: .init(milliseconds: .max))
        }

        private func settle() throws {
            let mark = journal.mark()
            var marks: [(partition: TopicPartition, topicID: TopicID, marks: LogMarks)] = []
            for place in Self.places {
                try logs[place]!.syncAll(checkpoint: true)
                marks.append((place, known[place]!.topicID, LogMarks(recoveryPoint: logs[place]!.recoveryPoint)))
            }
            if Bool.random(using: &generator) { try directory.checkpoints.note(marks, seenAfter: directory.checkpoints.cuts) }
            guard let (write, ticket) = journal.release(mark) else { return }
            try journalDisk.write([write.bytes], to: write.file, at: write.position)
            underWay.append(UnderWay(ticket: ticket, sync: journalDisk.beginSync(.file(write.file))))
        }

        private func grow() throws {
            guard let write = journal.nextGrowth() else { return }
            try journalDisk.write([write.bytes], to: write.file, at: write.position)
            try journalDisk.sync(.file(write.file))
            journal.grew(by: write)
        }

        func crash() {
            let kind: SimulatedDisk.Crash = chance(4) ? .process : .power
            disk.crash(kind, using: &generator)
            if journalDisk !== disk { journalDisk.crash(kind, using: &generator) }
            underWay = []
            logs = [:]
        }
    }

    @Test(arguments: someSeeds(of: 0..<100 as Range<UInt64>))
    func `what the journal has is there after every loss of power`(seed: UInt64) throws { try run(Life(seed: seed)) }

    @Test func `and it was needed for that`() throws {
        let lives = (1000..<1020).map { Life(seed: $0) }
        for life in lives { try run(life) }
        #expect(lives.count { $0.restoredBytes > 0 } > 10)
    }

    private func run(_ life: Life) throws {
        try life.start()
        for _ in 0..<6 {
            try life.live()
            life.crash()
            try life.start()
        }
    }
}

extension Log {
    /// Appends, and hands the journal what was appended.
    /// - Returns: the number of the write that will hold it; nil when there is none.
    func append(all batches: [[UInt8]], epoch: Int32, into journal: Journal?) throws -> UInt64? {
        var items = batches.map { bytes in
            let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes.count, alignment: 8)
            copy.copyBytes(from: bytes)
            return AppendItem(bytes: copy, header: header(bytes))
        }
        defer { items.forEach { $0.bytes.deallocate() } }
        try append(&items, leaderEpoch: LeaderEpoch(epoch), now: 0)
        return journal.flatMap { self.journal(into: $0, isContinuous: true, waiter: 1) }
    }
}
