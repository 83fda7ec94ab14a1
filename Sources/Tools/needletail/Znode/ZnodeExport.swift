import ArgumentParser
import ClientRuntime
import CommandSupport
import Coordination
import JSONValues
import ZnodeArchive

struct ZnodeExport: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "export", abstract: "Write a consistent backup of the znodes to a file.",
        discussion: """
            'needletail znode import' restores it. The export fails if an ACL hides a persistent znode.

            Examples:
              needletail znode export znodes.backup
              needletail znode export znodes.backup --auth digest:super:secret
            """)

    @Argument(help: "The file to create.") var file: String
    @OptionGroup var options: ZnodeOptions
    @Option(help: "Output format.") var format = ZnodeFormat.text

    func validate() throws {
        if file == "-" { throw ValidationError("A backup cannot go to standard output. Name a file.") }
    }

    func run() throws {
        let backup = try BackupFile(creating: file)
        let transfer = try ZnodeTransfer(options)
        defer { transfer.close() }
        var (total, zxid) = (0, Int64(0))
        try transfer.export { page in
            if let hidden = page.denied.first(where: { !$0.isEphemeral }) {
                throw Failure.failed(
                    "no permission to export \(hidden.path); pass a superuser's credentials with --auth or --command-config"
                )
            }
            try backup.append(page)
            (total, zxid) = (total + page.nodes.count, page.zxid)
        }
        try backup.finish()
        switch format {
        case .text: print("exported \(count(total, "znode")) at zxid \(zxidText(zxid)) to \(file)")
        case .json: print(JSON.object([("exported", .int(Int64(total))), ("zxid", .int(zxid))]))
        }
    }
}
