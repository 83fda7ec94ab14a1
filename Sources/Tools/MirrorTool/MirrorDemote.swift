import Admin
import ArgumentParser
import Client
import CommandSupport
import Configuration
import CoreProperties
import Messages
import Metadata
import MirrorCopy
import Vocabulary

struct MirrorDemote: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "demote",
        abstract: "Make topics read-only mirrors again after a promotion, and keep their records.",
        discussion: """
            --from names the cluster that is in use now, and --bootstrap the one that is to follow it. That can be the \
            old cluster after a failover, or the standby after a drill. 'needletail mirror' then continues where their \
            common records end. If the target has records after those, this command lists them and changes nothing, \
            unless you pass --truncate.

            Examples:
              needletail mirror demote --all --from new:9092 --bootstrap old:9092
              needletail mirror demote orders --from new:9092 --bootstrap old:9092 --truncate
            """)

    @Argument(help: ArgumentHelp("The topics to demote.", valueName: "regex")) var topics: [String] = []
    @Flag(help: "Demote all topics that were mirrored between the two clusters.") var all: Bool = false
    @Option(help: ArgumentHelp("Leave these topics as they are. May be repeated.", valueName: "regex"))
    var excludeTopic: [String] = []
    @OptionGroup var source: SourceOptions
    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Remove the target's records that the source lacks. The brokers keep them as saved tails.")
    var truncate: Bool = false
    @Option(
        help: ArgumentHelp(
            "How long the target must have no new records before it is truncated.", valueName: "time"))
    var quietFor: TimeSpan = TimeSpan(milliseconds: 5000)
    @Flag(
        help: "Give up the schemas that only the target has, instead of adding them to the source's registry."
    ) var noSchemas: Bool = false
    @Flag(help: "Compare the clusters, and change nothing.") var dryRun: Bool = false

    func validate() throws {
        guard topics.isEmpty == all else { throw ValidationError("Name the topics, or pass --all.") }
        guard source.isGiven else {
            throw ValidationError("Name the cluster to follow with --from HOST:PORT.")
        }
        _ = try NameFilter(included: topics, excluded: excludeTopic)
    }

    func run() throws {
        if !dryRun { try connection.target().allow(.destructive) }
        try runMirrorCommand { try run(on: SocketMirrorHost(source: source, target: connection)) }
    }

    func run(on host: any MirrorHost) throws {
        let link = MirrorLink(on: host, timeoutMs: connection.requestTimeout)
        try link.connect()
        let report = MirrorReport(link)
        try MirrorTopics(link, report: report).requireMirrorSupport()
        let (selected, target) = (try select(link), MirrorCluster(link: link, side: .target))
        let prefixes = Dictionary(grouping: try CommonPrefix.find(in: selected, link), by: \.place.topic)
        let diverged = prefixes.values.joined().filter(\.hasDiverged).sorted { $0.place < $1.place }
        let changing = selected.filter {
            !$0.isMirror || $0.targetConfigs[MirrorConfig.demotion] != nil
                || prefixes[$0.name, default: []].contains(where: \.hasDiverged)
        }
        for topic in changing { describe(prefixes[topic.name] ?? [], of: topic, host) }
        let changes = changing.map { change(of: $0, prefixes[$0.name] ?? []) }
        try target.alter(changes, validateOnly: true)
        var schemas = try diverged.first { $0.place.topic == TopicName.schemas && !noSchemas }.map {
            try DivergedSchemas(after: $0, link)
        }
        if !noSchemas, !selected.contains(where: { $0.name == TopicName.schemas }) {
            schemas = try DivergedSchemas(namedIn: diverged, link)
        }
        if !diverged.isEmpty, changing.allSatisfy({ !$0.isOriginal && !$0.isMirror }) {
            report.warnOnce(
                "the target is the cluster that was promoted; unless that was a drill, swap --from and --bootstrap"
            )
        }
        guard diverged.isEmpty || truncate else {
            throw MirrorError(
                "nothing was demoted; check that --from is the cluster in use, and pass --truncate to remove those records"
            )
        }
        if dryRun { return changing.forEach { host.write(output: "would demote \($0.name)") } }
        if !diverged.isEmpty {
            try link.wait(milliseconds: quietFor.milliseconds)
            let ends = try target.offsets(of: diverged.map(\.place))
            if let prefix = diverged.first(where: { ends[$0.place] != $0.targetEnd }) {
                throw MirrorError(
                    "nothing was demoted, because \(prefix.place) still changes on the target; stop its producers"
                )
            }
            try rewindGroups(
                to: Dictionary(uniqueKeysWithValues: diverged.map { ($0.place, $0.end) }), link, report)
            try schemas?.copy()
        }
        try target.alter(changes)
        try finish(changing, changing.flatMap { prefixes[$0.name] ?? [] }, target, report)
        for topic in selected {
            host.write(
                output: changing.contains { $0.name == topic.name }
                    ? "demoted \(topic.name)" : "\(topic.name) is already a mirror")
        }
    }

    private func select(_ link: MirrorLink) throws -> [MirrorInventory.Topic] {
        let filter = try NameFilter(included: topics, excluded: excludeTopic)
        let related = try MirrorInventory(link, selecting: filter).topics.filter {
            $0.isOriginal && !$0.isMirror || $0.hasOriginal
        }
        if let pattern = filter.unmatched(by: related.map(\.name)).first {
            throw MirrorError("no topic that was mirrored between these clusters matches '\(pattern)'")
        }
        if related.isEmpty { throw MirrorError("no topic was mirrored between these clusters") }
        if let topic = related.first(where: { $0.target!.partitions.count > $0.source!.partitions.count }) {
            throw MirrorError(
                "topic \(topic.name) has more partitions on the target; add them on the source first")
        }
        for topic in related where !topic.isMirror {
            let needed = topic.targetConfigs["min.insync.replicas"].flatMap { Int($0.value) } ?? 1
            guard topic.target!.partitions.contains(where: { $0.isr.count < min(needed, $0.replicas.count) })
            else { continue }
            throw MirrorError(
                "topic \(topic.name) is below min.insync.replicas on the target, so its last records cannot be compared; start its brokers"
            )
        }
        return related
    }

    private func describe(_ prefixes: [CommonPrefix], of topic: MirrorInventory.Topic, _ host: any MirrorHost)
    {
        for prefix in prefixes where prefix.hasDiverged {
            let offsets = "offsets \(prefix.end) to \(prefix.targetEnd - 1)"
            let finding =
                prefix.doubt == nil
                ? "\(offsets) were written only on the target"
                : "\(offsets) cannot be compared with the source"
            host.write(
                output:
                    "\(prefix.place): \(finding)\(topic.isCompacted ? "; the partition is compacted, so earlier records may have to be copied again too" : "")"
            )
        }
    }

    private func change(of topic: MirrorInventory.Topic, _ prefixes: [CommonPrefix])
        -> IncrementalAlterConfigsRequest
    {
        var demotion = MirrorDemotion()
        for prefix in prefixes where prefix.hasDiverged {
            let epoch = topic.target!.partitions[Int(prefix.place.partition)].leaderEpoch
            demotion.truncations[prefix.place.partition] = (Offset(prefix.end), LeaderEpoch(epoch.value + 1))
        }
        let configs = [
            (MirrorConfig.source, topic.targetConfigs[MirrorConfig.source]?.value ?? "\(topic.origin)"),
            (MirrorConfig.demotion, demotion.description),
            (MirrorConfig.endOffsets, prefixes.map { "\($0.end)" }.joined(separator: ",")),
        ]
        return AdminRequests.alterTopicConfigs(topic.name, set: configs, delete: [MirrorConfig.promoted])
    }

    /// A mirror never moves a group back, so it would later skip the source's records at those offsets.
    private func rewindGroups(to ends: [TopicPartition: Int64], _ link: MirrorLink, _ report: MirrorReport)
        throws
    {
        let groups = MirrorGroups(link, selecting: try NameFilter(included: [], excluded: []))
        for (moved, unmatched) in [
            try groups.rewindOnTarget(to: ends),
            try MirrorQueues(link, groups: groups).rewindOnTarget(to: ends),
        ] {
            for group in moved { link.host.write(output: "moved group \(group) back") }
            for group in unmatched {
                report.warnOnce(
                    "group \(group) has positions only on the target; delete it there if it ran only in a drill"
                )
            }
        }
    }

    /// A record can arrive before its leader learns of the demotion. No mirror runs until that is ruled out.
    private func finish(
        _ topics: [MirrorInventory.Topic], _ prefixes: [CommonPrefix], _ target: MirrorCluster,
        _ report: MirrorReport
    ) throws {
        if topics.isEmpty { return }
        try target.awaitLeaders(of: topics, areMirrors: true)
        let ends = try target.retrying {
            let ends = try target.offsets(of: prefixes.map(\.place))
            guard let prefix = prefixes.first(where: { $0.hasDiverged && ends[$0.place]! > $0.end }) else {
                return ends
            }
            throw ClientError.broker(
                .offsetNotAvailable, "\(prefix.place) is not truncated yet; run the command again")
        }
        if let prefix = prefixes.first(where: { ends[$0.place]! > $0.end }) {
            throw MirrorError(
                "\(prefix.place) got records on the target during the demotion; run the command again")
        }
        // A log can end before the common records do.
        try rewindGroups(to: ends, target.link, report)
        for prefix in prefixes where ends[prefix.place]! < prefix.end {
            report.warnOnce(
                "\(prefix.place) lacks offsets \(ends[prefix.place]!) to \(prefix.end - 1) until the mirror has copied them again"
            )
        }
        for topic in topics {
            guard let config = topic.targetConfigs[TopicProperties.remoteStorageEnable.name],
                config.isOverride,
                config.value == "false"
            else { continue }
            report.warnOnce(
                "restore points lack \(topic.name); to include it, run 'needletail config set --topic \(topic.name) \(TopicProperties.remoteStorageEnable.name)=true'"
            )
        }
        // The source has the last records that are left.
        let faults = MirrorFaultStore(target.link, report: report)
        for topic in topics {
            faults.observe(topic)
            for fault in topic.storedFaults
            where fault.kind == .lostEnd || !topic.isMirror && !fault.kind.isPermanent {
                faults.set(fault, isPresent: false, in: topic.target!.id)
            }
        }
        try faults.flush()
        try target.alter(
            topics.map {
                AdminRequests.alterTopicConfigs(
                    $0.name, set: [], delete: [MirrorConfig.demotion])
            })
    }
}
