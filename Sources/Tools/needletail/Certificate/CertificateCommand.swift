import ArgumentParser
import ClientRuntime
import CommandSupport
import Glibc
import Principals
import TLS
import Vocabulary

struct CertificateCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "certificate",
        abstract: "Create and inspect TLS certificates.",
        discussion: """
            Creates a private certificate authority (CA) and issues certificates with ECDSA P-256 keys. Brokers \
            and clients trust ca.pem. Keep ca.key away from them: it can issue any identity.

            Examples:
              needletail certificate ca --directory tls
              needletail certificate broker broker1 --host broker1.example.com --directory tls
              needletail certificate client alice --directory tls
              needletail certificate show tls/broker1.pem
            """,
        subcommands: [
            CertificateCA.self, CertificateBroker.self, CertificateClient.self, CertificateShow.self,
        ])
}

struct CertificateCA: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ca", abstract: "Create a certificate authority.",
        discussion: """
            Writes ca.pem and ca.key.

            Examples:
              needletail certificate ca
              needletail certificate ca --directory tls --subject 'CN=Kafka CA,O=Example'
            """)

    @Option(help: ArgumentHelp("The CA's distinguished name.", valueName: "name"))
    var subject: String = "CN=Needletail CA"
    @Option(help: "Days until it expires.") var days: Int = 3650
    @OptionGroup var output: CertificateOutput

    func run() throws {
        let authority = try output.attempt { () throws(TLSError) in
            try CertificateAuthority(subject: subject, days: days)
        }
        try output.write(
            authority.info,
            files: [
                OutputFile(output.path("ca.key"), secret: authority.keyPEM),
                OutputFile(output.path("ca.pem"), text: authority.certificatePEM),
            ])
    }
}

struct CertificateBroker: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "broker", abstract: "Issue a broker's certificate.",
        discussion: """
            Writes NAME.pem, NAME.key and NAME.keystore.pem, which holds both and suits ssl.keystore.location. \
            Pass --host for every name and address in advertised.listeners and controller.quorum.voters. The \
            certificate also identifies the broker to other brokers.

            Examples:
              needletail certificate broker broker1 --host broker1.example.com --host 10.0.0.1
              needletail certificate broker broker2 --host broker2.example.com --subject CN=broker --days 90
            """)

    @OptionGroup var request: CertificateRequest
    @Option(
        help: ArgumentHelp("A host name or IP address of the broker. May be repeated.", valueName: "name"))
    var host: [String] = []

    func validate() throws {
        if host.isEmpty { throw ValidationError("Specify --host for each name that clients connect to.") }
    }

    func run() throws { try request.issue(.server, hosts: host) }
}

struct CertificateClient: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "client", abstract: "Issue a client's certificate.",
        discussion: """
            Writes NAME.pem and NAME.key for librdkafka, and NAME.keystore.pem for Java clients.

            Examples:
              needletail certificate client alice
              needletail certificate client alice --subject 'CN=alice,OU=billing' --pkcs12 --password-file store.password
            """)

    @OptionGroup var request: CertificateRequest

    func run() throws { try request.issue(.client, hosts: []) }
}

struct CertificateShow: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "show", abstract: "Show the certificates in PEM or PKCS#12 files.",
        discussion: """
            Exits with 1 if a certificate has expired or is not valid yet.

            Examples:
              needletail certificate show broker1.pem
              needletail certificate show alice.p12 --password-file store.password --json
              needletail certificate show alice.pem --mapping-rules 'RULE:^CN=([^,]+).*$/$1/'
            """)

    @Argument(help: "The files.", completion: .file()) var files: [String]
    @Option(
        help: ArgumentHelp(
            "Read a PKCS#12 password from this file, or - for standard input.", valueName: "path"))
    var passwordFile: String?
    @Option(help: ArgumentHelp("The brokers' ssl.principal.mapping.rules.", valueName: "rules"))
    var mappingRules: String = "DEFAULT"
    @Flag(help: "Print one line of JSON per certificate.") var json: Bool = false

    func run() throws {
        let password = try passwordFile.map(Password.read)
        let mapping: PrincipalMapping
        do { mapping = try PrincipalMapping(rules: mappingRules) } catch {
            throw Failure.failed("--mapping-rules: \(error)")
        }
        var problems: [String] = []
        for file in files {
            do {
                for info in try CertificateInfo.read(.file(file), password: password) {
                    let report = CertificateReport(info, mapping: mapping, files: [file])
                    if json { print(report.json) } else { report.show() }
                    if !json { print("") }
                    if let problem = info.validityProblem(atMs: wallClock().milliseconds) {
                        problems.append("\(file): \(problem)")
                    }
                }
            } catch {
                problems.append(
                    error.message + (error.message.contains("password") ? " (--password-file)" : ""))
            }
        }
        fflush(nil)
        for problem in problems { complain("error: \(problem)") }
        if !problems.isEmpty { throw ExitCode.failure }
    }
}
