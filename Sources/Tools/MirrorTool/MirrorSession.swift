import Admin
import ArgumentParser
import Client
import CommandSupport
import Metadata
import MirrorCopy
import Vocabulary

/// A running mirror: passes that copy everything but records, which `MirrorLink` copies in the meantime.
final class MirrorSession {
    private let link: MirrorLink
    private let filter: NameFilter
    private let topics: MirrorTopics
    private let groups: MirrorGroups?
    private let positions: MirrorPositions?
    private let faults: MirrorFaultStore
    private let losses: SourceLossCheck
    private let acls: MirrorACLs?
    private let schemas: MirrorSchemas?
    /// As of the last pass that could compare the schemas.
    private var schemaRefusals: [String: String] = [:]
    private let report: MirrorReport
    private var groupCount: Int = 0

    /// How long `--once` waits for open transactions, and for the records that were written while it started.
    private static let finalWaitMs: Int64 = 3000

    init(
        _ link: MirrorLink, selecting filter: NameFilter, topics: MirrorTopics, groups: MirrorGroups?,
        acls: MirrorACLs?, schemas: MirrorSchemas?, report: MirrorReport
    ) {
        self.schemas = schemas
        positions = groups.map { MirrorPositions(link, groups: $0, waitingBeyond: filter) }
        faults = MirrorFaultStore(link, report: report)
        losses = SourceLossCheck(link, store: faults)
        (self.link, self.filter, self.topics, self.groups, self.acls, self.report) = (
            link, filter, topics, groups, acls, report
        )
    }

    /// For `--restored-source`. The registry's topic is mirrored without being selected.
    func adoptRestoredSource() throws {
        for selection in [filter, try NameFilter(included: [TopicName.schemas], excluded: [])] {
            // The target's brokers may show the change late.
            for _ in 0..<10 {
                let former = try MirrorInventory(link, selecting: selection).topics.filter {
                    $0.restoredOrigin != nil
                }
                if former.isEmpty { break }
                try topics.adoptSource(of: former)
                try link.wait(milliseconds: 200)
            }
        }
    }

    /// Refuses to start, before anything is changed, if a selected topic cannot be created or holds other data.
    func check(isOnce: Bool) throws -> (inventory: MirrorInventory, missingACLs: Int) {
        try topics.requireMirrorSupport()
        var inventory = try MirrorInventory(link, selecting: filter)
        for pattern in filter.unmatched(by: inventory.topics.map(\.name)) {
            if isOnce {
                throw MirrorError("nothing was copied, because no topic matches --topic '\(pattern)'")
            }
            report.warnOnce("no topic matches --topic '\(pattern)' yet")
        }
        try MirrorCoverage(link, report: report).checkVisibility(topics: filter, groups: groups?.filter)
        if inventory.topics.contains(where: { $0.source?.id == .zero }) {
            report.warnOnce(
                "the source has no topic ids, so a topic that is re-created there is detected only by its records"
            )
        }
        // A mirror whose source topic has changed is reported in each pass, and must not keep the others from resuming.
        var problems = inventory.topics.filter {
            $0.source != nil && $0.target != nil && (!$0.hasSameSourceCluster || $0.restoredOrigin != nil)
        }.compactMap(\.refusal)
        if problems.isEmpty {
            problems = try topics.create(inventory.topics.filter { $0.state == .new }, validateOnly: true)
        }
        if problems.isEmpty, let refusals = try schemas?.copy(for: inventory, validateOnly: true) {
            problems = inventory.topics.filter { $0.state == .new }.compactMap { refusals[$0.name] }
        }
        for problem in problems { link.host.write(error: "error: \(problem)") }
        if !problems.isEmpty { throw MirrorError("nothing was copied") }
        if let registry = schemas?.plannedRegistry { inventory.insert(registry) }
        return (inventory, try acls?.copy(validateOnly: true) ?? 0)
    }

    func follow(intervalMs: Int64) throws {
        while true {
            let start = link.now
            report.beginPass()
            let read = try reporting { try positions?.read(isFinal: false) } ?? nil
            if let inventory = try reporting({ try copyTopics() }) {
                if !inventory.topics.isEmpty, inventory.topics.allSatisfy({ $0.state == .promoted }) {
                    return link.host.write(error: "all topics are promoted; the mirror has ended")
                }
                try reporting {
                    if let read { try positions?.hold(read, inventory) }
                    try positions?.awaitRecords(forMs: min(intervalMs, 1000))
                }
                let starts = link.sourceStarts
                try reporting { try copyGroups(isFinal: false) }
                try reporting { try trim(inventory, upTo: starts) }
                try reporting { try storeFaults(of: inventory, isFinal: false) }
            }
            report.problems(of: link.copier.copies)
            report.endPass(startedAt: start, groupCount: groupCount)
            report.progress(link.copier, groupCount: groupCount)
            // A large cluster spends at most half of the time in passes. Failed requests have waited already.
            let spentMs = report.problems.isEmpty ? (link.now - start) / 1_000_000 : 0
            try link.wait(milliseconds: max(intervalMs, spentMs))
        }
    }

    func copyOnce(intervalMs: Int64, acceptsLoss: Bool) throws {
        // The records are copied even if the positions cannot be read.
        let read = Result { try positions?.read(isFinal: true) }
        if case .failure(let error) = read, !(error is MirrorError) { throw error }
        let inventory = try copyTopics()
        if case .success(let read?) = read { try positions?.hold(read, inventory) }
        try link.catchUp(every: intervalMs) { report.progress(link.copier, groupCount: groupCount) }
        let heldBack = try awaitTransactions()
        report.problems(of: link.copier.copies)
        try schemas?.copy(for: inventory).values.sorted().forEach(report.problem)
        try storeFaults(of: inventory, isFinal: true)
        for topic in inventory.topics
        where report.problems.isEmpty && (topic.state == .new || topic.lacksPartitions) {
            report.problem("topic \(topic.name) was not copied completely; run the command again")
        }
        for copy in heldBack {
            report.problem(
                "\(copy.place): an open transaction holds back the records from offset \(copy.copiedEnd ?? 0) on; "
                    + "run the command again when it has ended")
        }
        _ = try read.get()
        try positions?.awaitRecords(forMs: Self.finalWaitMs)
        let starts = link.sourceStarts
        try copyGroups(isFinal: true)
        try trim(inventory, upTo: starts)
        try faults.flush()
        for topic in inventory.topics where topic.state == .mirroring {
            for fault in FaultDescription.all(faults.faults(of: topic.target!.id), of: topic.name)
            where fault.kind.isIncomplete {
                report.incompleteCopy(fault, isAccepted: acceptsLoss)
            }
        }
        report.progress(link.copier, groupCount: groupCount)
        if !report.problems.isEmpty { throw ExitCode.failure }
    }

    /// Waits for the transactions that are open now. A busy source always has newer ones.
    /// - Returns: the copies that they still hold back.
    private func awaitTransactions() throws -> [PartitionCopy] {
        var ends: [TopicPartition: Int64] = [:]
        for copy in link.copier.copies {
            if let source = copy.source, source.stable < source.end { ends[copy.place] = source.end }
        }
        let deadline = link.now.adding(milliseconds: Self.finalWaitMs)
        while true {
            let open = link.copier.copies.filter {
                $0.problem == nil && ($0.copiedEnd ?? 0) < (ends[$0.place] ?? 0)
            }
            if open.isEmpty || link.now >= deadline { return open.sorted { $0.place < $1.place } }
            try link.wait(milliseconds: 50)
        }
    }

    @discardableResult
    private func reporting<Value>(_ body: () throws -> Value) throws -> Value? {
        do { return try body() } catch let error as MirrorError {
            report.problem(error.message)
            return nil
        }
    }

    private func copyTopics() throws -> MirrorInventory {
        var inventory = try MirrorInventory(link, selecting: filter)
        try reporting { try losses.review(&inventory) }
        // After the last promotion the target's ACLs are the operator's. A new topic must not precede its ACLs.
        if inventory.topics.isEmpty || inventory.topics.contains(where: { $0.state != .promoted }) {
            guard try reporting({ try acls?.copy(for: inventory) ?? 0 }) != nil else {
                copyRecords(of: inventory)
                return inventory
            }
        }
        let outcome = try reporting { try schemas?.copy(for: inventory) ?? schemaRefusals }
        schemaRefusals = outcome ?? schemaRefusals
        schemaRefusals.values.sorted().forEach(report.problem)
        let missing = inventory.topics.filter { $0.state == .new }
        let new = missing.filter { outcome != nil && schemaRefusals[$0.name] == nil }
        let problems = try topics.create(new, validateOnly: false)
        problems.forEach(report.problem)
        if try topics.addPartitions(to: inventory.topics) || new.count > problems.count {
            inventory = try MirrorInventory.settled(
                link, selecting: filter, failedCount: problems.count + missing.count - new.count)
            try reporting { try losses.review(&inventory) }
        }
        inventory.topics.compactMap(\.refusal).forEach(report.problem)
        copyRecords(of: inventory)
        try topics.updateConfigs(of: inventory.topics)
        return inventory
    }

    private func copyRecords(of inventory: MirrorInventory) {
        let running = inventory.topics.filter { schemaRefusals[$0.name] == nil && !$0.has(.lostStart) }
        link.copy(running.compactMap(\.mirrored) + (schemas?.registry ?? []))
    }

    /// - Parameter starts: older than the last copy of the positions, which an application commits before it deletes.
    private func trim(_ inventory: MirrorInventory, upTo starts: [TopicPartition: Int64]) throws {
        if positions?.mayLackGroups == true { return }
        let limits = starts.merging(positions?.deletionLimits ?? [:], uniquingKeysWith: min)
        try topics.trim(inventory, limits: limits, losses)
    }

    private func storeFaults(of inventory: MirrorInventory, isFinal: Bool) throws {
        faults.update(from: link.copier.copies)
        try schemas?.noteDifferences(in: inventory, faults)
        for topic in inventory.topics where topic.isMirror && topic.hasSameSourceCluster {
            let id = topic.target!.id
            faults.set(MirrorFault(.replaced), isPresent: topic.source == nil || topic.isRecreated, in: id)
            faults.set(MirrorFault(.schemaConflict), isPresent: schemaRefusals[topic.name] != nil, in: id)
            guard topic.state == .mirroring else { continue }
            for fault in FaultDescription.all(faults.faults(of: id), of: topic.name) {
                if fault.kind.isLoss { report.problem(fault.message) }
                if fault.kind == .lacksStart, !isFinal { report.notCopied(fault.message) }
            }
        }
        try faults.flush()
    }

    /// A group that has moved to the target has its own positions there.
    private func noteWrongPositions(_ groups: [MirrorGroups.Group], _ queues: [MirrorQueues.Queue]) {
        let places =
            groups.filter { !$0.wasJoinedOnTarget }.flatMap {
                $0.problem == nil ? $0.aheadOnTarget : Array($0.offsets.keys)
            } + queues.filter { $0.problem != nil }.flatMap(\.starts.keys)
        let (wrong, ends) = (Set(places.map(\.topic)), link.copiedEnds)
        for topic in link.topics where ends[TopicPartition(topic: topic.name, partition: 0)] != nil {
            faults.set(MirrorFault(.wrongPosition), isPresent: wrong.contains(topic.name), in: topic.targetID)
        }
    }

    private func copyGroups(isFinal: Bool) throws {
        guard let positions else { return }
        let (copied, queues) = try positions.copy(upTo: link.copiedEnds, isFinal: isFinal)
        groupCount = copied.count + queues.count
        noteWrongPositions(copied, queues)
        if let delay = positions.delay, delay.isStuck || isFinal { report.problem(delay.message) }
        for group in copied {
            if let problem = group.problem { report.problem("group \(group.name): \(problem)") }
        }
        for queue in queues {
            guard let problem = queue.problem else { continue }
            let message = "share group \(queue.name): \(problem)"
            if isFinal { report.problem(message) } else { report.notCopied(message) }
        }
    }
}

extension MirrorLink {
    /// Of the partitions whose position the source has confirmed.
    var copiedEnds: [TopicPartition: Int64] {
        var ends: [TopicPartition: Int64] = [:]
        for copy in copier.copies where copy.source != nil && !copy.hasLostEnd {
            ends[copy.place] = copy.copiedEnd
        }
        return ends
    }

    var sourceStarts: [TopicPartition: Int64] {
        Dictionary(copier.copies.map { ($0.place, $0.source?.start ?? 0) }, uniquingKeysWith: min)
    }

    /// Waits until each partition has what the source had at the start, or has been failing for the request timeout.
    func catchUp(every intervalMs: Int64, progress: () -> Void) throws {
        var (writeCount, advancedAt, reportedAt) = (copier.writeCount, now, now)
        while case let open = copier.copies.filter({ !$0.isCaughtUp && !$0.hasDiverged }), !open.isEmpty {
            if copier.writeCount != writeCount { (writeCount, advancedAt) = (copier.writeCount, now) }
            if open.allSatisfy({ $0.hasFailed(patienceMs: timeoutMs, at: now) }) { return }
            if now > max(advancedAt, copier.nextFetchAt).adding(milliseconds: 4 * timeoutMs) {
                throw MirrorError(
                    "\(open[0].place): the source returns no records after offset \(open[0].fetchOffset)")
            }
            try wait(milliseconds: 50)
            guard now >= reportedAt.adding(milliseconds: intervalMs) else { continue }
            reportedAt = now
            progress()
        }
    }
}
