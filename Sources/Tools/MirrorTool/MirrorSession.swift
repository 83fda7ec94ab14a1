import Admin
import ArgumentParser
import Client
import CommandSupport
import MirrorCopy
import Vocabulary

/// A running mirror: passes that copy everything but records, which `MirrorLink` copies in the meantime.
final class MirrorSession {
    private let link: MirrorLink
    private let filter: NameFilter
    private let topics: MirrorTopics
    private let groups: MirrorGroups?
    private let acls: MirrorACLs?
    private let schemas: MirrorSchemas?
    /// As of the last pass that could compare the schemas.
    private var schemaRefusals: [String: String] = [:]
    private let report: MirrorReport
    private var groupCount: Int = 0

    init(
        _ link: MirrorLink, selecting filter: NameFilter, topics: MirrorTopics, groups: MirrorGroups?,
        acls: MirrorACLs?, schemas: MirrorSchemas?, report: MirrorReport
    ) {
        self.schemas = schemas
        (self.link, self.filter, self.topics, self.groups, self.acls, self.report) = (
            link, filter, topics, groups, acls, report
        )
    }

    /// Refuses to start, before anything is changed, if a selected topic cannot be created or holds other data.
    func check() throws -> (inventory: MirrorInventory, missingACLs: Int) {
        try topics.requireMirrorSupport()
        var inventory = try MirrorInventory(link, selecting: filter)
        for pattern in filter.unmatched(by: inventory.topics.map(\.name)) {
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
            $0.source != nil && $0.target != nil && !$0.hasSameSourceCluster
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
            if let inventory = try reporting({ try copyTopics() }) {
                if !inventory.topics.isEmpty, inventory.topics.allSatisfy({ $0.state == .promoted }) {
                    return link.host.write(error: "all topics are promoted; the mirror has ended")
                }
                try reporting { try topics.trim(inventory) }
                try reporting { try copyGroups(isFinal: false) }
            }
            report.problems(of: link.copier.copies)
            report.endPass(startedAt: start, groupCount: groupCount)
            report.progress(link.copier, groupCount: groupCount)
            // A large cluster spends at most half of the time in passes. Failed requests have waited already.
            let spentMs = report.problems.isEmpty ? (link.now - start) / 1_000_000 : 0
            try link.wait(milliseconds: max(intervalMs, spentMs))
        }
    }

    func copyOnce(intervalMs: Int64) throws {
        let inventory = try copyTopics()
        try link.catchUp(every: intervalMs) { report.progress(link.copier, groupCount: groupCount) }
        report.problems(of: link.copier.copies)
        try schemas?.copy(for: inventory).values.sorted().forEach(report.problem)
        for topic in inventory.topics
        where report.problems.isEmpty && (topic.state == .new || topic.lacksPartitions) {
            report.problem("topic \(topic.name) was not copied completely; run the command again")
        }
        for copy in link.copier.copies.sorted(by: { $0.place < $1.place }) {
            guard let source = copy.source, source.stable < source.end else { continue }
            report.warnOnce(
                "\(copy.place): an open transaction holds back the records from offset \(source.stable) on")
        }
        try topics.trim(inventory)
        try copyGroups(isFinal: true)
        report.progress(link.copier, groupCount: groupCount)
        if !report.problems.isEmpty { throw ExitCode.failure }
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
        // After the last promotion the target's ACLs are the operator's. A new topic must not precede its ACLs.
        if inventory.topics.isEmpty || inventory.topics.contains(where: { $0.state != .promoted }) {
            guard try reporting({ try acls?.copy() ?? 0 }) != nil else {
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
        }
        inventory.topics.compactMap(\.refusal).forEach(report.problem)
        copyRecords(of: inventory)
        try topics.updateConfigs(of: inventory.topics)
        return inventory
    }

    private func copyRecords(of inventory: MirrorInventory) {
        link.copy(inventory.mirrored.filter { schemaRefusals[$0.name] == nil } + (schemas?.registry ?? []))
    }

    private func copyGroups(isFinal: Bool) throws {
        guard let groups else { return }
        let copied = try groups.copy(upTo: link.copiedEnds, isFinal: isFinal)
        groupCount = copied.count
        for group in copied {
            if let problem = group.problem { report.problem("group \(group.name): \(problem)") }
        }
        let queues = try MirrorQueues(link, groups: groups).copy(upTo: link.copiedEnds)
        groupCount += queues.count
        for queue in queues {
            if let problem = queue.problem { report.notCopied("share group \(queue.name): \(problem)") }
        }
    }
}

extension MirrorLink {
    /// Of the partitions whose position the source has confirmed.
    var copiedEnds: [TopicPartition: Int64] {
        var ends: [TopicPartition: Int64] = [:]
        for copy in copier.copies where copy.source != nil && !copy.hasDiverged {
            ends[copy.place] = copy.copiedEnd
        }
        return ends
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
