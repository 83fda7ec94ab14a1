import ArgumentParser
import Authentication
import CommandSupport
import Glibc
import Server

struct ProfileCreate: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "create", abstract: "Save the settings for connecting to a cluster.",
        discussion: """
            --command-config copies a Java or librdkafka client properties file, which covers every TLS and \
            SASL setting. The other options replace its properties. The settings are checked without \
            connecting.

            Examples:
              needletail profile create local --bootstrap 127.0.0.1:9092 --use
              needletail profile create prod --bootstrap broker1:9093 --ca-file ca.pem --user alice
              needletail profile create staging --command-config client.properties
            """)

    @Argument(help: "The profile's name.") var name: String
    @Option(
        name: [.customShort("b"), .long, .customLong("bootstrap-server")],
        help: ArgumentHelp("Comma-separated bootstrap brokers.", valueName: "host:port"))
    var bootstrap: String?
    @Option(
        name: [.customShort("z"), .long],
        help: ArgumentHelp("The servers for the znode commands.", valueName: "host:port"))
    var zookeeper: String?
    @Option(help: ArgumentHelp("A broker's HTTP listener.", valueName: "host:port")) var http: String?
    @Option(help: ArgumentHelp("Copy these client properties.", valueName: "file"), completion: .file())
    var commandConfig: String?
    @OptionGroup(title: "TLS") var tls: ProfileTLSOptions
    @OptionGroup(title: "SASL") var sasl: ProfileSASLOptions
    @Flag(help: "Make it the current profile.") var use: Bool = false
    @Flag(help: "Replace an existing profile.") var force: Bool = false

    private var addresses: [(port: ProfilePort, address: String?)] {
        [(.kafka, bootstrap), (.zookeeper, zookeeper), (.http, http)]
    }

    func validate() throws {
        if bootstrap == nil, zookeeper == nil, commandConfig == nil {
            throw ValidationError("Specify --bootstrap, --zookeeper or --command-config.")
        }
        for case (let port, let address?) in addresses where !port.accepts(address) {
            throw ValidationError("\(port.option): '\(address)' is not host:port.")
        }
    }

    func run() throws {
        let store = ProfileStore()
        let exists = access(try store.path(of: name), F_OK) == 0
        if exists, !force {
            throw Failure.failed("profile \(name) already exists; pass --force to replace it")
        }
        try store.save(name, text: try draft().text(), replacing: force)
        print("\(exists ? "replaced" : "created") profile \(name)")
        if use { try ProfileUse.select(name, in: store) }
    }

    private func draft() throws -> ProfileDraft {
        let copied = try Failure.reporting { try commandConfig.map(ClientConfig.read) ?? ClientConfig() }
        var draft = ProfileDraft()
        for entry in copied.written?.entries ?? [] where !entry.value.isEmpty || entry.name.hasPrefix("ssl.")
        {
            try draft.set(
                entry.name == "metadata.broker.list" ? ProfilePort.kafka.property : entry.name, entry.value)
        }
        for (port, address) in addresses { try draft.set(port.property, address) }
        if draft[ProfilePort.kafka.property] == nil, draft[ProfilePort.zookeeper.property] == nil {
            throw Failure.failed("\(commandConfig ?? "") has no bootstrap.servers; pass --bootstrap")
        }
        let usesTLS = copied.securityProtocol.usesTLS || tls.isEnabled
        let usesSASL = copied.securityProtocol.usesSASL || sasl.user != nil
        let security: SecurityProtocol =
            usesSASL ? (usesTLS ? .saslSSL : .saslPlaintext) : (usesTLS ? .ssl : .plaintext)
        try draft.set("security.protocol", security.rawValue)
        try tls.apply(to: &draft)
        try sasl.apply(to: &draft)
        return draft
    }
}

struct ProfileTLSOptions: ParsableArguments {
    @Flag(help: "Use TLS. The other options in this group imply it.") var tls: Bool = false
    @Option(
        help: ArgumentHelp("Trusted CAs, as PEM. (default: the system's)", valueName: "file"),
        completion: .file())
    var caFile: String?
    @Option(help: ArgumentHelp("The client certificate, as PEM.", valueName: "file"), completion: .file())
    var certFile: String?
    @Option(
        help: ArgumentHelp("The client certificate's key, as PEM.", valueName: "file"), completion: .file())
    var keyFile: String?

    var isEnabled: Bool { tls || caFile != nil || certFile != nil }

    func validate() throws {
        if (certFile == nil) != (keyFile == nil) {
            throw ValidationError("Specify both --cert-file and --key-file.")
        }
    }

    func apply(to draft: inout ProfileDraft) throws {
        if caFile != nil {
            draft.remove(
                ["location", "password", "certificates", "type"].map { "ssl.truststore.\($0)" } + [
                    "ssl.ca.pem"
                ])
        }
        if certFile != nil {
            draft.remove(
                ["location", "password", "key", "certificate.chain", "type"].map { "ssl.keystore.\($0)" })
            draft.remove(["ssl.certificate.pem", "ssl.key.pem"])
        }
        try draft.set("ssl.ca.location", caFile)
        try draft.set("ssl.certificate.location", certFile)
        try draft.set("ssl.key.location", keyFile)
    }
}

struct ProfileSASLOptions: ParsableArguments {
    @Option(help: ArgumentHelp("Authenticate as this user. Prompts for the password.", valueName: "name"))
    var user: String?
    @Option(
        help: ArgumentHelp(
            "PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512. (default: SCRAM-SHA-512)", valueName: "name"))
    var saslMechanism: String?
    @Option(
        help: ArgumentHelp("Read the password from a file with one line.", valueName: "path"),
        completion: .file())
    var passwordFile: String?
    @Flag(help: "Read the password from standard input.") var passwordStdin: Bool = false

    func validate() throws {
        if user == nil, saslMechanism != nil || passwordFile != nil || passwordStdin {
            throw ValidationError("--sasl-mechanism, --password-file and --password-stdin require --user.")
        }
        if passwordFile != nil, passwordStdin {
            throw ValidationError("Specify only one of --password-file and --password-stdin.")
        }
        if let saslMechanism,
            [nil, .oauthBearer].contains(SASLMechanism(rawValue: saslMechanism.uppercased()))
        {
            throw ValidationError(
                "--sasl-mechanism must be PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512. For OAUTHBEARER, use --command-config."
            )
        }
    }

    func apply(to draft: inout ProfileDraft) throws {
        guard let user else { return }
        let chosen = saslMechanism ?? draft["sasl.mechanism"] ?? draft["sasl.mechanisms"]
        let mechanism = chosen?.uppercased() ?? SASLMechanism.scramSHA512.rawValue
        let module =
            mechanism == SASLMechanism.plain.rawValue
            ? "org.apache.kafka.common.security.plain.PlainLoginModule" : DevSecurity.scramModule
        draft.remove(["sasl.mechanisms", "sasl.username", "sasl.password"])
        try draft.set("sasl.mechanism", mechanism)
        // Unlike `sasl.password`, a quoted JAAS option keeps spaces at the ends of a password.
        let options = [("username", user), ("password", try password(of: user))]
        try draft.set(ClientCredentials.jaas, DevSecurity.jaasConfig(module, options))
    }

    private func password(of user: String) throws -> String {
        if let path = passwordStdin ? "-" : passwordFile { return try Password.read(from: path) }
        guard isatty(STDIN_FILENO) == 1 else {
            throw Failure.failed(
                "cannot prompt for a password without a terminal; use --password-stdin or --password-file")
        }
        return try Password.prompt("Password for \(user): ")
    }
}
