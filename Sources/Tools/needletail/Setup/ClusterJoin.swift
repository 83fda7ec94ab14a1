import ArgumentParser
import Client
import CommandSupport
import NodeSetup
import Server
import Vocabulary

struct ClusterJoin: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "join", abstract: "Add this machine to a cluster that 'cluster init' has created.",
        discussion: """
            First checks the cluster's CA, the clocks, and that the machines can reach each other. It then writes the \
            broker's configuration and runs the broker, unless the systemd unit is installed. With the host name of a \
            stopped node, this machine takes over that node's id and replicas. The command can be repeated.

            Examples:
              needletail cluster join a.example --token-file token --host b.example
              needletail cluster join a.example --token-file - --host c.example --rack zone-3 < token
            """)

    @Argument(
        help: ArgumentHelp(
            "Any running node, with its HTTP port unless that is 8080.", valueName: "host[:port]"))
    var server: String
    @Option(
        help: ArgumentHelp(
            "The file with the join token, or - for standard input. (default: the value of $\(SetupOptions.tokenVariable))",
            valueName: "path"),
        completion: .file())
    var tokenFile: String?
    @Flag(
        help:
            "Replace a stopped node even if it has the only current copy of a partition. On a machine that was removed or replaced, return with its id and its data."
    )
    var replace: Bool = false
    @Flag(help: "Do not require that the cluster reaches this machine's client and HTTP ports.")
    var skipClientPortCheck: Bool = false
    @Flag(help: "Return although the machine that replaced this one may have the only copy of newer records.")
    var discardSuccessor: Bool = false
    @OptionGroup var node: SetupOptions

    func run() throws {
        guard let endpoint = Endpoint(server, portDefault: Int32(NodeTemplate.defaultHTTPPort)) else {
            throw ValidationError("'\(server)' is not a host, or host:port.")
        }
        guard
            let text = try tokenFile.map({ try Password.read(from: $0, as: "token") })
                ?? environmentValue(SetupOptions.tokenVariable)
        else {
            throw ValidationError(
                "Pass the join token with --token-file, or in $\(SetupOptions.tokenVariable).")
        }
        guard let token = JoinSecret(parsing: text.trimmingBlanks) else {
            throw Failure.failed(
                "that is not a complete join token; copy it again, or run 'needletail cluster token create' on a node"
            )
        }
        let template: NodeTemplate = try node.template()
        let result: SetupResult = try SetupOptions.reportingErrors {
            let listener = Listener(
                name: "HTTP", host: endpoint.host.lowercased(), port: UInt16(endpoint.port))
            var joining = try JoiningNode(template, through: listener, token: token, replaces: replace)
            (joining.checksClientPorts, joining.discardsSuccessor) = (!skipClientPortCheck, discardSuccessor)
            return try joining.setUp()
        }
        node.report(result, template.layout)
        try node.start(result, template.layout)
    }
}
