import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import JSONValues
import Messages
import Vocabulary

struct ClusterResetBucket: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "reset-bucket", abstract: "Give up a lost bucket, and upload the local logs again.",
        discussion: """
            For a bucket that was emptied or replaced. Records that any replica lacks locally are lost \
            permanently. The command refuses while a broker still finds the old bucket.

            Examples:
              needletail cluster reset-bucket --dry-run
              needletail cluster reset-bucket --yes
            """)

    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Only check that the bucket is lost.") var dryRun: Bool = false
    @Flag(help: "On a restored cluster, also give up the records in the original's bucket.") var force: Bool =
        false
    @Flag(help: "Do not ask for confirmation.") var yes: Bool = false
    @Flag(help: "Print JSON.") var json: Bool = false

    func run() throws {
        let session = try AdminSession(connection)
        // One broker with a mistyped URL must not decide for all.
        for id in try session.refresh().brokers.keys.sorted() {
            try send(validateOnly: true, to: .broker(id), session)
        }
        if !dryRun {
            guard yes || Confirmation.hasTerminal else {
                throw ValidationError("This loses records permanently; add --yes.")
            }
            if !yes {
                try connection.target().confirm("This gives up the records that were only in the bucket")
            }
            try send(validateOnly: false, to: .any, session)
        }
        if json { return print(JSON.object([("reset", .bool(!dryRun)), ("dryRun", .bool(dryRun))])) }
        print(
            dryRun
                ? "no broker finds the old bucket" : "reset the bucket; the leaders upload their local logs")
    }

    private func send(validateOnly: Bool, to target: AdminRoute, _ session: AdminSession) throws {
        var request = RestoreClusterRequest()
        (request.resetsBucket, request.validateOnly, request.force) = (true, validateOnly, force)
        let response = try session.call(request, to: target)
        guard response.errorCode != 0 else { return }
        throw Failure.failed(
            response.errorMessage
                ?? brokerProblem(
                    .of(response.errorCode), nil, needs: "alter and cluster-action on the cluster"))
    }
}
