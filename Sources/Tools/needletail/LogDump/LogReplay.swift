import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import CommitLog
import JSONValues
import Metadata
import Vocabulary

struct LogReplay: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "replay", abstract: "Produce the truncated records that a replica has saved again.",
        discussion: """
            The records go to the end of their partition with their keys, headers and timestamps, outside any \
            transaction. Aborted ones are never produced. A record that its producer has sent again, or that \
            you have replayed from another broker's copy, appears twice.

            The directory stores the position, so a second run continues the first. Once nothing is left, \
            'cluster status' stops reporting it. Exits with 1 if undecided or corrupt records are left.

            Examples:
              needletail log replay data/orders-0.4711.1767225600000-truncated --dry-run
              needletail log replay data/orders-0.4711.1767225600000-truncated
            """)
    private static let problemsMax: Int = 20
    /// Stays in the positions, because a later run cannot go back for records that were skipped.
    private static let skippedCorruptKey: String = "skipped-corrupt"

    @Argument(help: ArgumentHelp("A directory named *-truncated.", valueName: "directory")) var path: String
    @OptionGroup var connection: ConnectionOptions
    @Option(help: "Produce to the same partition number of this topic. (default: the records' topic)")
    var topic: String?
    @Flag(help: "Produce only the records of transactions whose outcome the directory does not show.")
    var undecided: Bool = false
    @Flag(help: "Produce the intact batches of a directory that has corrupt ones.")
    var skipCorrupt: Bool = false
    @Flag(help: "Allow a compacted topic, where a replayed record replaces its key's newer value.")
    var allowCompacted: Bool = false
    @Flag(help: "Give the records the current time, so that retention does not delete them at once.")
    var newTimestamps: Bool = false
    @Option(help: ArgumentHelp("Give up the records before this offset.", valueName: "offset"))
    var fromOffset: Int64?
    @Flag(help: "Verify and count the records without producing them.") var dryRun: Bool = false
    @Flag(help: "Print the result as JSON.") var json: Bool = false

    func run() throws {
        let directory = try SavedTailDirectory(path)
        if !dryRun { try directory.lock() }
        let scan = SegmentScan(directory.segmentPaths, byteCount: directory.origin?.byteCount)
        let problemCount = try checkIntegrity(directory, scan)
        let target = try checkedTarget(directory)
        if !newTimestamps { try checkRetention(of: target.topic, scan) }
        var positions = try directory.readPositions()
        if problemCount > 0 { positions[Self.skippedCorruptKey] = 1 }
        let replay = TailReplay(directory, scan, to: target, positions: positions)
        if let fromOffset {
            replay.skipRecords(before: fromOffset)
        } else if let end = try copiedEnd(of: directory, in: target.topic), replay.hasRecords(before: end) {
            throw Failure.failed(
                "the offsets before \(end) were mirrored to this cluster; pass --from-offset \(end) to leave them out, "
                    + "or --from-offset 0 if the records were truncated before its last promotion")
        }
        let (wanted, other): (SegmentScan.Outcome, SegmentScan.Outcome) =
            undecided ? (.undecided, .committed) : (.committed, .undecided)
        let (pending, left) = (replay.pendingCount(wanted), replay.pendingCount(other))
        func report(produced: Int) {
            let earlier = scan.recordCounts[wanted, default: 0] - pending
            printResult(target, produced: produced, earlier: earlier, left: left, problemCount, scan)
        }
        // After an error, the operator still needs to know what was produced.
        do {
            if !dryRun { try replay.produce(wanted, at: newTimestamps ? wallClock() : nil, connection) }
        } catch {
            report(produced: replay.producedCount)
            throw error
        }
        report(produced: dryRun ? pending : replay.producedCount)
        if left > 0 {
            complain(
                undecided
                    ? "run the command without --undecided for the committed records"
                    : "if their transactions were committed, produce the undecided records with --undecided")
        }
        if replay.invalidCount > 0 { complain("the next run tries the refused records again") }
        if left + replay.invalidCount > 0 || positions[Self.skippedCorruptKey] != nil {
            complain("to give up what was skipped, run 'needletail log dismiss \(Escape.shellWord(path))'")
            throw ExitCode.failure
        }
        if !dryRun, target.topic == directory.topic ?? target.topic { _ = try directory.resolve() }
    }

    /// - Returns: the number of problems.
    private func checkIntegrity(_ directory: SavedTailDirectory, _ scan: SegmentScan) throws -> Int {
        var problems = scan.problems
        if directory.hasCorruptOrigin {
            problems.append("\(path)/\(SavedTailOrigin.fileName) is corrupt or cannot be read")
        }
        if directory.segmentPaths.isEmpty, directory.origin == nil {
            problems.append("\(path) has no .log file")
        }
        for problem in problems.prefix(Self.problemsMax) { complain("warning: \(problem)") }
        guard problems.isEmpty || skipCorrupt else {
            throw Failure.failed(
                "\(path) is corrupt, and nothing was produced; use another broker's copy, or pass "
                    + "--skip-corrupt to produce the intact batches")
        }
        return problems.count
    }

    /// The broker deletes a replayed directory too, so both copies of an expired record would be gone.
    private func checkRetention(of topic: String, _ scan: SegmentScan) throws {
        guard let oldest = scan.oldestTimestamp else { return }
        guard let retention = TopicRetention(of: topic, try AdminSession(connection)) else {
            return complain("warning: cannot check the records' age against retention.ms of \(topic)")
        }
        // Consumers need some time to read them.
        guard retention.newRecordAgeMs < .max,
            wallClock().milliseconds - oldest > retention.ageMs / 10 * 9
        else { return }
        throw Failure.failed(
            "some records are near or past retention.ms=\(retention.ageMs) of \(topic), and would soon be deleted; "
                + "raise it, or pass --new-timestamps")
    }

    /// Where the copy ended, if the topic is a promoted mirror of the one that the records come from.
    private func copiedEnd(of directory: SavedTailDirectory, in name: String) throws -> Int64? {
        let admin = try QueueSession(connection)
        guard let id = directory.topicID,
            try admin.topicSetting(MirrorConfig.promoted, of: name)?.hasSuffix("/\(id)") == true
        else { return nil }
        return try admin.topicSetting(MirrorConfig.endOffsets, of: name)?.split(separator: ",").dropFirst(
            Int(directory.partition)
        ).first.flatMap { Int64($0) }
    }

    private func checkedTarget(_ directory: SavedTailDirectory) throws -> TopicPartition {
        guard let name = topic ?? directory.topic else {
            throw Failure.failed("the name of \(path) may hold only a part of the topic's name; pass --topic")
        }
        if TopicName.isInternal(name) {
            throw Failure.failed(
                "\(name) is an internal topic, which clients cannot write to; check the state of your groups "
                    + "and transactions, then run 'needletail log dismiss \(Escape.shellWord(path))'")
        }
        let admin = try QueueSession(connection)
        _ = try OffsetLookup(admin.session).partitions(of: [name], numbers: [directory.partition])
        if name == TopicName.schemas, topic == nil || admin.session.view.topics[name]?.id != directory.topicID
        {
            throw Failure.failed(
                "replaying \(name) could replace newer schemas. Pass --topic \(name) only in the cluster that saved the "
                    + "records, if it lacks them and nothing was registered since; otherwise run "
                    + "'needletail log dismiss \(Escape.shellWord(path))'")
        }
        if topic == nil, let id = directory.topicID, admin.session.view.topics[name]?.id != id,
            try copiedEnd(of: directory, in: name) == nil
        {
            throw Failure.failed(
                "the records come from another topic named \(name), which was deleted or is in another "
                    + "cluster; pass --topic \(name) to produce them anyway")
        }
        if !allowCompacted {
            guard let isCompacted = try admin.isCompacted(name) else {
                throw Failure.failed(
                    "cannot check whether \(name) is compacted (needs describe-configs on the topic); "
                        + "pass --allow-compacted to skip the check")
            }
            if isCompacted {
                throw Failure.failed(
                    "\(name) is compacted, so a replayed record would replace its key's newer value; "
                        + "pass --allow-compacted to proceed")
            }
        }
        if !dryRun { try admin.session.allow(.change) }
        return TopicPartition(topic: name, partition: directory.partition)
    }

    /// - Parameter left: the records that only a run with the other setting of `--undecided` produces.
    private func printResult(
        _ target: TopicPartition, produced: Int, earlier: Int, left: Int, _ problemCount: Int,
        _ scan: SegmentScan
    ) {
        let aborted = scan.recordCounts[.aborted, default: 0]
        if json {
            let counts = [
                ("partition", Int(target.partition)), ("replayed", produced), ("replayedEarlier", earlier),
                ("skippedCommitted", undecided ? left : 0), ("skippedUndecided", undecided ? 0 : left),
                ("skippedAborted", aborted), ("controlBatches", scan.controlBatchCount),
                ("corruptParts", problemCount),
            ]
            let fields: [(String, JSON)] = counts.map { ($0.0, .int(Int64($0.1))) }
            return print(
                JSON.object([("topic", .string(target.topic))] + fields + [("dryRun", .bool(dryRun))]))
        }
        print("\(dryRun ? "would replay" : "replayed") \(count(produced, "record")) to \(target)")
        let skipped = [
            (earlier, "record", " that an earlier run replayed"),
            (left, undecided ? "committed record" : "record", undecided ? "" : " of undecided transactions"),
            (aborted, "record", " of aborted transactions"),
            (scan.controlBatchCount, "transaction marker", ""),
            (problemCount, "corrupt part", ""),
        ]
        for (number, noun, detail) in skipped where number > 0 {
            print("skipped \(count(number, noun))\(detail)")
        }
    }
}
