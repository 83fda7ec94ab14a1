import ArgumentParser
import ClientRuntime
import CommandSupport
import Glibc
import JSONValues
import Principals
import TLS
import Vocabulary

struct CertificateOutput: ParsableArguments {
    @Option(help: "The directory for the new files, created if missing.", completion: .directory)
    var directory: String = "."
    @Flag(help: "Replace existing files.") var force: Bool = false
    @Flag(help: "Print JSON.") var json: Bool = false

    func validate() throws {
        if directory.isEmpty { throw ValidationError("--directory must not be empty.") }
    }

    func path(_ name: String) -> String {
        directory == "." ? name : directory + (directory.hasSuffix("/") ? "" : "/") + name
    }

    func attempt<Value>(_ body: () throws(TLSError) -> Value) throws -> Value {
        do { return try body() } catch { throw Failure.failed(error.message) }
    }

    /// Writes no file if one exists that may not be replaced.
    func write(_ info: CertificateInfo, files: [OutputFile]) throws {
        if !force, let file = files.first(where: \.exists) {
            throw Failure.failed("\(file.path) already exists; pass --force to replace it")
        }
        try Failure.reporting {
            try OutputFile.makeDirectories(directory)
            for file in files { try file.write(replacing: force) }
        }
        let report = CertificateReport(info, mapping: .default, files: files.map(\.path))
        if json { print(report.json) } else { report.show() }
    }
}

/// The options that broker and client certificates share.
struct CertificateRequest: ParsableArguments {
    @Argument(help: "The base name of the new files, and the default common name.") var name: String
    @Option(help: ArgumentHelp("The distinguished name. (default: CN=NAME)", valueName: "name"))
    var subject: String?
    @Option(help: "Days until it expires.") var days: Int = 365
    @Option(help: ArgumentHelp("The CA's certificate. (default: ca.pem in --directory)", valueName: "path"))
    var ca: String?
    @Option(help: ArgumentHelp("The CA's private key. (default: ca.key in --directory)", valueName: "path"))
    var caKey: String?
    @Option(help: ArgumentHelp("Read the password of an encrypted CA key from this file.", valueName: "path"))
    var caPasswordFile: String?
    @Flag(name: .customLong("pkcs12"), help: "Also write the key store NAME.p12. Requires --password-file.")
    var pkcs12: Bool = false
    @Option(
        help: ArgumentHelp(
            "Read the PKCS#12 password from this file, or - for standard input.", valueName: "path"))
    var passwordFile: String?
    @OptionGroup var output: CertificateOutput

    func validate() throws {
        if name.isEmpty || name.utf8.contains(UInt8(ascii: "/")) {
            throw ValidationError("The name must be a file name. Use --directory and --subject for the rest.")
        }
        if name == "ca" {
            throw ValidationError("The name 'ca' belongs to the certificate authority's files.")
        }
        if subject == nil, name.contains(where: "=,+".contains) {
            throw ValidationError("Give a distinguished name with --subject, and a plain name for the files.")
        }
        if pkcs12 != (passwordFile != nil) {
            throw ValidationError("--pkcs12 and --password-file require each other.")
        }
    }

    func issue(_ usage: CertificateAuthority.Usage, hosts: [String]) throws {
        let (certificate, key) = (ca ?? output.path("ca.pem"), caKey ?? output.path("ca.key"))
        if let missing = [certificate, key].first(where: { (path: String) in access(path, F_OK) != 0 }) {
            throw Failure.failed(
                "\(missing) does not exist; run 'needletail certificate ca', or pass --ca and --ca-key")
        }
        let caPassword = try caPasswordFile.map(Password.read)
        let authority = try output.attempt { () throws(TLSError) in
            try CertificateAuthority(certificate: .file(certificate), key: .file(key), password: caPassword)
        }
        if let problem = authority.info.validityProblem(atMs: wallClock().milliseconds) {
            throw Failure.failed("\(problem); create a new CA")
        }
        let issued = try output.attempt { () throws(TLSError) in
            try authority.issue(usage, subject: subject ?? name, hosts: hosts, days: days)
        }
        var files = [
            OutputFile(output.path("\(name).key"), secret: issued.keyPEM),
            OutputFile(output.path("\(name).pem"), text: issued.certificatePEM),
            OutputFile(output.path("\(name).keystore.pem"), secret: issued.keyStorePEM),
        ]
        if let password = try passwordFile.map(Password.read) {
            let store = try output.attempt { () throws(TLSError) in
                try issued.pkcs12(password: password, alias: name)
            }
            files.append(OutputFile(output.path("\(name).p12"), bytes: store, isSecret: true))
        }
        if let file = files.first(where: { $0.isSameFile(as: certificate) || $0.isSameFile(as: key) }) {
            throw Failure.failed("\(file.path) belongs to the CA; choose another name")
        }
        try output.write(issued.info, files: files)
        if issued.info.notAfterMs > authority.info.notAfterMs {
            complain(
                "warning: the CA expires first, at \(authority.info.notAfter), and the certificate with it")
        }
    }
}

struct CertificateReport {
    private let info: CertificateInfo
    private let files: [String]
    /// Nil for a CA, or if no mapping rule matches.
    private let principal: String?

    init(_ info: CertificateInfo, mapping: PrincipalMapping, files: [String]) {
        self.info = info
        self.files = files
        principal = info.isAuthority ? nil : mapping.name(forSubject: info.subject).map { "User:\($0)" }
    }

    var json: JSON {
        .object([
            ("files", .strings(files)), ("subject", .string(info.subject)),
            ("principal", principal.map(JSON.string) ?? .null), ("hosts", .strings(info.hosts)),
            ("issuer", .string(info.issuer)), ("authority", .bool(info.isAuthority)),
            ("notBeforeMs", .int(info.notBeforeMs)), ("notAfterMs", .int(info.notAfterMs)),
            ("key", .string(info.keyType)), ("sha256", .string(info.fingerprint)),
        ])
    }

    func show() {
        let remainingMs = info.notAfterMs - wallClock().milliseconds
        let days = Int((remainingMs + 43_200_000) / 86_400_000)
        var rows = [
            [files.count == 1 ? "file" : "files", files.joined(separator: ", ")], ["subject", info.subject],
        ]
        rows.append(
            info.isAuthority
                ? ["usage", "certificate authority"] : ["principal", principal ?? "none; no rule matches"])
        if !info.hosts.isEmpty { rows.append(["hosts", info.hosts.joined(separator: ", ")]) }
        rows += [
            ["issuer", info.issuer], ["valid from", info.notBefore],
            ["expires", "\(info.notAfter) (\(remainingMs < 0 ? "EXPIRED" : "in \(count(days, "day"))"))"],
            ["key", info.keyType], ["sha256", info.fingerprint],
        ]
        printTextTable(rows)
    }
}
