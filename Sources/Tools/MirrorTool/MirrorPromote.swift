import Admin
import ArgumentParser
import Client
import CommandSupport
import Messages
import Metadata
import MirrorCopy
import Records
import Vocabulary

struct MirrorPromote: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "promote", abstract: "End mirroring, and make topics writable.",
        discussion: """
            Stop the topics' producers and consumers on the source first. This command copies the last records and \
            group offsets, and refuses if the source still changes, or if records were skipped. It ends by \
            comparing the clusters again.

            Examples:
              needletail mirror promote --all --from kafka:9092
              needletail mirror promote orders 'payments.*' --from kafka:9092 --dry-run
              needletail mirror promote --all --force
            """)

    @Argument(help: ArgumentHelp("The topics to promote.", valueName: "regex")) var topics: [String] = []
    @Flag(help: "Promote all mirrored topics.") var all: Bool = false
    @Option(help: ArgumentHelp("Leave these topics as they are. May be repeated.", valueName: "regex"))
    var excludeTopic: [String] = []
    @OptionGroup var source: SourceOptions
    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var groups: MirrorGroupOptions

    @Option(
        help: ArgumentHelp(
            "Accept that this topic config differs from the source's. May be repeated.", valueName: "name"))
    var excludeConfig: [String] = []

    @Flag(help: "Do not compare ACLs.") var noAcls: Bool = false
    @Flag(help: "Neither copy nor compare the schemas of the selected topics.") var noSchemas: Bool = false

    @Option(help: ArgumentHelp("How long the source must have no new records or commits.", valueName: "time"))
    var quietFor: TimeSpan = TimeSpan(milliseconds: 5000)

    @Flag(
        help:
            "Promote in spite of problems, and give up what was not copied. Omit --from if the source is lost."
    )
    var force: Bool = false

    @Flag(help: "Promote although the source deleted records or tombstones before they were copied.")
    var acceptLoss: Bool = false

    @Flag(help: "Copy and check everything, but do not promote.") var dryRun: Bool = false

    func validate() throws {
        guard topics.isEmpty == all else { throw ValidationError("Name the topics, or pass --all.") }
        guard force || source.isGiven else {
            throw ValidationError(
                "Name the source cluster with --from HOST:PORT, or pass --force if it is lost.")
        }
        if quietFor.milliseconds < 2000 { throw ValidationError("--quiet-for must be at least 2s.") }
        _ = try NameFilter(included: topics, excluded: excludeTopic)
    }

    func run() throws {
        try connection.target().allow(force && !dryRun ? .destructive : .change)
        try runMirrorCommand { try run(on: SocketMirrorHost(source: source, target: connection)) }
    }

    func run(on host: any MirrorHost) throws {
        let link = MirrorLink(on: host, timeoutMs: connection.requestTimeout)
        try link.connect()
        let filter = try NameFilter(included: topics, excluded: excludeTopic)
        let report = MirrorReport(link)
        let faults = MirrorFaultStore(link, report: report)
        var inventory = try MirrorInventory(link, selecting: filter)
        let known = inventory.topics.filter { link.hasSource ? $0.hasSameSourceCluster : true }
        let mirror = link.hasSource ? "mirror of this source" : "mirrored topic"
        if let pattern = filter.unmatched(by: known.map(\.name)).first {
            throw MirrorError("no \(mirror) matches '\(pattern)'")
        }
        if known.isEmpty {
            throw MirrorError("the target has no \(mirror); run 'needletail mirror --from' first")
        }
        let groups = try groups.filter().map { MirrorGroups(link, selecting: $0) }
        let topics = MirrorTopics(link, skippedConfigs: excludeConfig, report: report)
        let comparison = MirrorComparison(link, topics: topics, groups: groups, report: report)
        let schemas =
            noSchemas
            ? nil
            : MirrorSchemas(
                link, selecting: filter, topics: topics, report: report, isForced: force && !dryRun)
        var (ends, positions): ([TopicPartition: Int64], MirrorComparison.Positions) = ([:], [:])
        if link.hasSource {
            try MirrorCoverage(link, report: report).checkVisibility(
                topics: filter, groups: groups?.filter)
            if !force {
                try schemas?.copy(for: inventory, validateOnly: true).values.sorted().forEach(
                    report.problem)
            }
            try copyRecords(link, &inventory, filter, topics, comparison, faults, report)
            ends = link.copiedEnds.filter {
                $0.key.topic != TopicName.schemas || filter.selects($0.key.topic)
            }
            positions = try awaitQuiet(link, upTo: ends, filter, topics, groups, comparison, faults, report)
            if let schemas { try copy(schemas, link, inventory, report) }
            try faults.flush()
        } else if known.contains(where: \.isMirror) {
            report.warnOnce(
                "without the source, nothing is compared: its newest records may be missing, a transaction may "
                    + "be present in only some partitions, consumers repeat the records after their last copied "
                    + "commit, and quotas and group configs, including dead-letter topics, are not copied"
            )
        }
        inventory.updateFaults(from: faults)
        showFaults(of: inventory, report)
        try requireNoProblems(report)
        let mirrors = known.filter(\.isMirror)
        let clusters = Set(
            mirrors.map { MirrorOrigin($0.targetConfigs[MirrorConfig.source]!.value).cluster })
        if all, !link.hasSource, clusters.count > 1 {
            throw MirrorError(
                "the mirrors have \(clusters.count) source clusters; name the topics instead of --all")
        }
        for topic in inventory.topics where topic.state == .promoted {
            host.write(output: "\(topic.name) is already promoted")
        }
        if dryRun {
            if link.hasSource { try compareSecurity(link, report) }
            return mirrors.forEach { host.write(output: "would promote \($0.name)") }
        }
        link.copy([])
        try promote(mirrors, MirrorCluster(link: link, side: .target))
        if !mirrors.contains(where: { $0.name == TopicName.schemas }) { try schemas?.skipIDs() }
        guard link.hasSource else { return }
        try MirrorSettings(link, report: report).copy(
            groups: groups?.filter, positions: positions, topics: Set(known.map(\.name)))
        try compareSecurity(link, report)
        if force { return }
        try comparison.checkLast(filter, ends: ends, copied: positions)
        if !report.problems.isEmpty {
            throw MirrorError("the topics are promoted, but the source changed meanwhile")
        }
    }

    /// With the source, this command checks for itself what the other faults record.
    private func showFaults(of inventory: MirrorInventory, _ report: MirrorReport) {
        for topic in inventory.topics {
            let isAccepted: Bool = acceptLoss || force || topic.state != .mirroring
            for fault in topic.faultDescriptions {
                if fault.kind.isIncomplete, fault.kind.isPermanent {
                    report.incompleteCopy(fault, isAccepted: isAccepted)
                } else if !source.isGiven || fault.kind.isLoss || fault.kind.isPermanent {
                    report.warnOnce(fault.message)
                }
            }
        }
    }

    private func compareSecurity(_ link: MirrorLink, _ report: MirrorReport) throws {
        if !noAcls { try MirrorACLs(link, report: report).compare() }
        try MirrorCoverage(link, report: report).checkUsers()
    }

    private func requireNoProblems(_ report: MirrorReport) throws {
        if !report.problems.isEmpty, !force { throw MirrorError("nothing was promoted") }
    }

    private func copyRecords(
        _ link: MirrorLink, _ inventory: inout MirrorInventory, _ filter: NameFilter, _ topics: MirrorTopics,
        _ comparison: MirrorComparison, _ faults: MirrorFaultStore, _ report: MirrorReport
    ) throws {
        if !acceptLoss, !force,
            inventory.topics.contains(where: { $0.state == .mirroring && $0.has(.skipped) })
        {
            showFaults(of: inventory, report)
            try requireNoProblems(report)
        }
        if try topics.addPartitions(to: inventory.topics) {
            inventory = try MirrorInventory.settled(
                link, selecting: filter, failedCount: inventory.topics.count { $0.state == .new })
        }
        try comparison.checkMirrors(inventory)
        try comparison.checkPromoted(inventory.topics.filter { $0.state == .promoted })
        try requireNoProblems(report)
        try SourceLossCheck(link, store: faults).review(&inventory)
        // With --force, another cleanup policy would delete records that the source keeps.
        if !dryRun {
            try topics.extendRetention(of: inventory.topics)
            try topics.updateConfigs(of: inventory.topics.filter(topics.hasOtherPolicy))
        }
        // Also where the source has lost its oldest records, so that the target ends up with both those and the newest.
        link.copy(inventory.mirrored)
        try link.catchUp(every: 5000) { report.progress(link.copier, groupCount: 0) }
        report.problems(of: link.copier.copies)
        faults.update(from: link.copier.copies)
        try faults.flush()
        inventory.updateFaults(from: faults)
        showFaults(of: inventory, report)
        try requireNoProblems(report)
    }

    /// Comes after the last record, whose schema was registered before it.
    private func copy(
        _ schemas: MirrorSchemas, _ link: MirrorLink, _ inventory: MirrorInventory, _ report: MirrorReport
    ) throws {
        do {
            try schemas.copy(for: inventory).values.sorted().forEach(report.problem)
            if report.problems.isEmpty || force { try schemas.checkSamples(of: inventory) }
            try schemas.warnOfDifferences()
            link.copy(schemas.registry)
            try link.catchUp(every: 5000) {}
            report.problems(of: link.copier.copies)
            if !schemas.registry.isEmpty {
                report.warnOnce(
                    "\(TopicName.schemas) stays a mirror; register new schemas on the source and keep mirroring it, or promote it too"
                )
            }
        } catch let error as MirrorError where force {
            report.problem("the schemas were not copied: \(error.message)")
        }
        try requireNoProblems(report)
    }

    /// Copies the groups' positions, and checks that the source does not change during `--quiet-for`.
    /// - Returns: the source's positions.
    private func awaitQuiet(
        _ link: MirrorLink, upTo ends: [TopicPartition: Int64], _ filter: NameFilter, _ topics: MirrorTopics,
        _ groups: MirrorGroups?, _ comparison: MirrorComparison, _ faults: MirrorFaultStore,
        _ report: MirrorReport
    ) throws -> MirrorComparison.Positions {
        if ends.isEmpty { return try comparison.positions(at: .source) }
        // Until the checks have passed, the topics remain a standby, whose positions also wait for the other topics.
        var copier = groups.map {
            MirrorPositions(link, groups: $0, waitingBeyond: filter, waitsForExcluded: true)
        }
        func copyPositions() throws -> (groups: [MirrorGroups.Group], queues: [MirrorQueues.Queue]) {
            guard let copier else { return ([], []) }
            try copier.hold(copier.read(isFinal: true), MirrorInventory(link, selecting: filter))
            try copier.awaitRecords(forMs: 500)
            return try copier.copy(upTo: ends, isFinal: true)
        }
        let before = try copyPositions()
        let positions = try comparison.positions(at: .source)
        try link.wait(milliseconds: quietFor.milliseconds)
        let inventory = try MirrorInventory(link, selecting: filter)
        try comparison.checkMirrors(inventory)
        report.problems(of: link.copier.copies)
        try requireNoProblems(report)
        // Only --force gets here after a topic was deleted or re-created.
        let mirrored = Set(inventory.mirrored.map(\.name))
        let places = ends.keys.filter { mirrored.contains($0.topic) }.sorted()
        let sourceStarts = link.sourceStarts
        let after = try copyPositions()
        if let delay = copier?.delay, copier?.waitsOnlyForOthers == false { report.problem(delay.message) }
        try topics.trim(
            inventory, limits: sourceStarts.merging(copier?.deletionLimits ?? [:], uniquingKeysWith: min),
            SourceLossCheck(link, store: faults))
        let sourceEnds = try MirrorCluster(link: link, side: .source).offsets(of: places)
        for name in Set(sourceEnds.filter { $0.value != ends[$0.key] }.map(\.key.topic)).sorted() {
            report.problem(
                "topic \(name) has new records or an open transaction on the source; stop its producers")
        }
        let starts = try [MirrorCopier.Side.source, .target].map {
            try MirrorCluster(link: link, side: $0).offsets(of: places, at: MirrorRequests.earliest)
        }
        let short = try TargetStartCheck(link).lackingRecords(
            of: inventory.topics, source: starts[0], target: starts[1])
        for place in places where short.contains(place) {
            report.problem(
                "\(place): offsets \(starts[0][place]!) to \(starts[1][place]! - 1) were deleted only on the target; "
                    + "delete the topic there to copy it again, or pass --force")
        }
        if groups?.hidesMembers == true {
            report.warnOnce(
                "the source does not say which groups have members; make sure that its consumers are stopped")
        }
        check(before.groups, after.groups, ends, report)
        check(before.queues, after.queues, ends, report)
        try requireNoProblems(report)
        if !dryRun, copier?.delay != nil {
            copier = groups.map { MirrorPositions(link, groups: $0) }
            let last = try copyPositions()
            check(after.groups, last.groups, ends, report)
            check(after.queues, last.queues, ends, report)
            try requireNoProblems(report)
        }
        return positions
    }

    private func check(
        _ before: [MirrorQueues.Queue], _ after: [MirrorQueues.Queue], _ ends: [TopicPartition: Int64],
        _ report: MirrorReport
    ) {
        let earlier = Dictionary(before.map { ($0.name.exact, $0.starts) }) { $1 }
        for queue in after {
            let hasTasks = queue.starts.contains { $0.value < ends[$0.key]! }
            if earlier[queue.name.exact] != queue.starts || queue.hasMembersAtSource && hasTasks {
                report.problem(
                    "share group \(queue.name) is still working on the source; stop its workers, or skip it with --exclude-group"
                )
            } else if let problem = queue.problem {
                report.problem(
                    "share group \(queue.name): \(problem); solve that, or skip it with --exclude-group")
            } else if queue.repeatedCount > 0 {
                report.warnOnce(
                    "share group \(queue.name) continues at its oldest unfinished task, so up to "
                        + "\(count(Int(queue.repeatedCount), "finished task")) after that will run again")
            }
        }
    }

    private func check(
        _ before: [MirrorGroups.Group], _ after: [MirrorGroups.Group], _ ends: [TopicPartition: Int64],
        _ report: MirrorReport
    ) {
        let earlier = Dictionary(before.map { ($0.name.exact, $0.offsets.mapValues(\.offset)) }) { $1 }
        for group in after {
            let hasMoved = earlier[group.name.exact] != group.offsets.mapValues(\.offset)
            // Its members may have processed records that they have not committed yet.
            if hasMoved
                || group.hasMembersAtSource
                    && group.offsets.contains(where: { $0.value.offset < ends[$0.key]! })
            {
                report.problem(
                    "group \(group.name) is still consuming on the source; stop its consumers, or skip it with --exclude-group"
                )
            } else if let problem = group.problem {
                report.problem("group \(group.name): \(problem); solve that, or skip it with --exclude-group")
            } else if let place = group.aheadOnTarget.min(), !group.wasJoinedOnTarget {
                report.problem(
                    "group \(group.name) has a later offset in \(place) on the target than on the source; "
                        + "delete the group on the target to copy it again, or keep that offset with --exclude-group"
                )
            } else if group.hasMembersAtSource {
                report.warnOnce(
                    "group \(group.name) still has members on the source, which will not see new records")
            }
        }
    }

    private func promote(_ mirrors: [MirrorInventory.Topic], _ target: MirrorCluster) throws {
        for batch in mirrors.chunks(of: MirrorCluster.itemsPerRequest) {
            let ends = CommonPrefix.changesRecordingEnds(of: batch, target)
            try target.alter(
                batch.map { topic in
                    AdminRequests.alterTopicConfigs(
                        topic.name,
                        set: [(MirrorConfig.promoted, topic.targetConfigs[MirrorConfig.source]!.value)],
                        // By that offset, the registry tells this promotion from the one before the demotion.
                        // The source's generation stays for the demotion after a drill.
                        delete: [MirrorConfig.source, MirrorConfig.demotion]
                            + (topic.name == TopicName.schemas ? [] : [MirrorConfig.endOffsets]))
                })
            // A producer does not retry a read-only topic's error.
            try target.awaitLeaders(of: batch, areMirrors: false)
            for topic in batch { target.link.host.write(output: "promoted \(topic.name)") }
            // Without them, a demotion compares the records alone.
            try? target.alter(ends)
            for topic in batch { target.link.faults?.removeTransientFaults(of: topic.target!.id) }
            try target.link.faults?.flush()
        }
    }
}
