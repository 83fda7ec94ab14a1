import ArgumentParser
import ClientRuntime
import CommandSupport
import Coordination
import JSONValues
import ZnodeArchive

struct ZnodeImport: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "import", abstract: "Import the znodes of a stopped ZooKeeper, or a backup.",
        discussion: """
            Keeps data, stats, sequence counters, ACLs, TTLs and containers, but not sessions or ephemeral znodes. \
            All znodes appear at once, and none is overwritten. After an interruption, run the command again.

            Examples:
              needletail znode import /var/lib/zookeeper --dry-run
              needletail znode import /var/lib/zookeeper --log-dir /var/lib/zookeeper-log
              needletail znode import znodes.backup --skip-existing
            """)

    @Argument(help: "ZooKeeper's dataDir, or a file from 'needletail znode export'.") var source: String
    @Option(help: ArgumentHelp("ZooKeeper's dataLogDir, if it has one.", valueName: "dir")) var logDir:
        String?
    @OptionGroup var options: ZnodeOptions
    @Flag(help: "Keep the cluster's znodes where paths collide, and import the rest.") var skipExisting =
        false
    @Flag(help: "Import even if transactions are missing or corrupt.") var allowDataLoss = false
    @Flag(help: "Check the source and report collisions, but change nothing.") var dryRun = false
    @Option(help: "Output format.") var format = ZnodeFormat.text

    private static let linesMax: Int = 50

    func run() throws {
        let directory = try ZooKeeperDirectory(source, logDirectory: logDir)
        if directory == nil, logDir != nil {
            throw ValidationError("--log-dir needs a dataDir, but \(source) is not a directory.")
        }
        let contents = try directory?.read() ?? BackupFile.read(source)
        list("warning", contents.findings.warnings + contents.findings.losses)
        guard contents.findings.losses.isEmpty || allowDataLoss else {
            throw Failure.failed(
                "the source is incomplete; use another ZooKeeper server's files, or pass --allow-data-loss")
        }
        let plan = try ImportPlan(contents, into: readTarget())
        list("warning", plan.warnings)
        list("collision", plan.collisions.map { "\($0.path): \($0.reason)" })
        guard plan.collisions.isEmpty || skipExisting else {
            throw Failure.failed(
                "nothing was imported because of \(count(plan.collisions.count, "collision")); "
                    + "pass --skip-existing to keep the cluster's znodes and import the rest")
        }
        if !dryRun, !plan.changesNothing {
            let transfer = try ZnodeTransfer(options)
            defer { transfer.close() }
            try transfer.stage(plan)
            try directory?.requireStopped()
            try transfer.publish(plan)
        }
        report(plan, contents)
    }

    /// Has its own session, because planning a large import can outlast a session timeout.
    private func readTarget() throws -> TargetTree {
        let transfer = try ZnodeTransfer(options)
        defer { transfer.close() }
        var target = TargetTree()
        try transfer.export { target.add($0) }
        return target
    }

    private func list(_ label: String, _ lines: [String]) {
        for line in lines.prefix(Self.linesMax) { complain("\(label): \(line)") }
        if lines.count > Self.linesMax { complain("\(label): and \(lines.count - Self.linesMax) more") }
    }

    private func report(_ plan: ImportPlan, _ contents: ImportSource) {
        switch format {
        case .text:
            print(
                "\(dryRun ? "would import" : "imported") \(count(plan.additions.count, "znode")) as of zxid \(zxidText(contents.zxid)); "
                    + "\(plan.identicalCount) already present, \(plan.skippedCount) skipped, "
                    + "\(contents.ephemeralCount) ephemeral left out")
        case .json:
            let fields: [(String, JSON)] = [
                ("imported", .int(Int64(plan.additions.count))),
                ("present", .int(Int64(plan.identicalCount))),
                ("skipped", .int(Int64(plan.skippedCount))),
                ("ephemeral", .int(Int64(contents.ephemeralCount))),
                ("collisions", .array(plan.collisions.map { .string($0.path) })),
                ("zxid", .int(contents.zxid)), ("dryRun", .bool(dryRun)),
            ]
            print(JSON.object(fields))
        }
    }
}
