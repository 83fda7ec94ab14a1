import Authentication
import ClientRuntime
import Cryptography
import Glibc
import HTTPClients
import JSONValues
import Metadata
import Platform
import Server
import TLS
import Vocabulary

/// `cluster init`. Everything random is stored before it is used, so a repeated run completes the same cluster.
package struct FirstNode {
    /// 2026-01-01. A CA that begins then stays valid when a clock that was ahead is corrected.
    private static let authorityStartMs: Int64 = 1_767_225_600_000
    private static let authorityDays: Int = 20 * 365

    private var files: NodeFiles
    private var identity: NodeIdentity { files.identity }

    package init(_ template: NodeTemplate) throws { files = try NodeFiles(template) }

    /// - Parameter authorityFile: the operator's CA.
    package mutating func setUp(authorityFile: String?, checksAddress: Bool) throws -> SetupResult {
        let begun: JSON? = try files.layout.actingAsOwner { try identity.readJSON(.firstStart) }
        if files.isConfigured {
            guard try files.isFormatted() else {
                throw SetupError(
                    "\(files.layout.configFile) belongs to an existing cluster, and the data is missing. Mount its volume, or run 'needletail cluster join' with another node"
                )
            }
            if identity.isLost { throw SetupError(identity.lossAdvice) }
            var result: SetupResult = files.result(wasComplete: true)
            result.token = begun?["token"]?.string
            return result
        }
        if begun == nil { try files.requireNoData() }
        if begun == nil, identity.has(.enrollment) {
            throw SetupError(
                "\(identity.directory) belongs to a node of an existing cluster. Run 'needletail cluster join', or move it away"
            )
        }
        let authority: String? = try authorityFile.map { try TrustedCertificates(.file($0)).pem }
        if begun == nil { try requireNoKeys(except: authority) }
        let pin: String? = try authority.map { try files.checkKeyStore(trusting: $0).anchor }
        try check(address: checksAddress)
        try files.layout.createDirectories(identity: identity.directory)
        let first: JSON = try files.layout.actingAsOwner {
            try begun ?? generate(authority: authority, pin: pin)
        }
        guard let clusterID = first["clusterId"]?.string, let password = first["password"]?.string,
            let token = first["token"]?.string
        else {
            throw SetupError("\(identity.path(.firstStart)) is corrupt; start over in an empty directory")
        }
        try files.assign(nodeID: 1, clusterID: clusterID, peers: [])
        try files.layout.actingAsOwner { try createIdentity(first, clusterID: clusterID) }
        let users = ScramMechanism.allCases.map {
            ScramArgument.credential(user: NodeTemplate.admin, mechanism: $0, password: password)
        }
        try files.format(as: .standalone, users: users)
        try OutputFile(files.layout.tokenFile, secret: token + "\n").write(replacing: true)
        let login =
            "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"\(NodeTemplate.admin)\" password=\"\(password)\";"
        try files.complete(admin: [
            ("bootstrap.servers", files.advertised(forBrokers: false)?.address ?? ""),
            ("security.protocol", "SASL_SSL"),
            ("sasl.mechanism", ScramMechanism.sha512.name), ("sasl.jaas.config", login),
        ])
        var result: SetupResult = files.result(wasComplete: false)
        result.token = token
        return result
    }

    private func check(address checksAddress: Bool) throws {
        guard SystemClock.timestamp().milliseconds > Self.authorityStartMs else {
            throw SetupError("this machine's clock is in the past. Synchronize it with NTP")
        }
        try files.requireWritable()
        try files.requireNoAdminFile(unless: identity.has(.firstStart))
        try AddressCheck.holdingPorts(of: files.settings) { nonce in
            guard checksAddress,
                let problem = AddressCheck.problem(reaching: identity.controller, nonce: Array(nonce.utf8))
            else { return }
            throw SetupError(
                "cannot reach this machine at \(identity.controller.address): \(problem). If only other machines can use that name, pass --skip-address-check"
            )
        }
    }

    private func generate(authority: String?, pin: String?) throws -> JSON {
        var generator = SystemRandomNumberGenerator()
        let clusterID: String = "\(UUID128(using: &generator))"
        let created: CertificateAuthority? =
            authority == nil ? try Self.makeAuthority(clusterID: clusterID) : nil
        let first: JSON = [
            "clusterId": .string(clusterID), "password": .string(Text.hex(Entropy.system.bytes(20))),
            "token": .string(JoinSecret(pin: created?.info.fingerprint ?? pin ?? "").text),
            "authority": .of(created?.certificatePEM ?? authority), "authorityKey": .of(created?.keyPEM),
        ]
        try identity.write("\(first)\n", to: .firstStart)
        return first
    }

    static func makeAuthority(clusterID: String) throws -> CertificateAuthority {
        let ageDays = Int((SystemClock.timestamp().milliseconds - authorityStartMs) / 86_400_000)
        return try CertificateAuthority(
            subject: "CN=Needletail CA \(clusterID)", days: ageDays + authorityDays,
            notBeforeMs: authorityStartMs)
    }

    /// - Parameter authority: the operator's, which may already be in its place.
    private func requireNoKeys(except authority: String?) throws {
        let isInPlace: Bool = authority != nil && (try? identity.trusted().pem) == authority
        let paths: [String] =
            [files.layout.tokenFile] + (isInPlace ? [] : [identity.path(.authority)])
            + (authority == nil ? [identity.path(.authorityKey), identity.path(.keyStore)] : [])
        guard let path = paths.first(where: { access($0, F_OK) == 0 }) else { return }
        throw SetupError(
            "\(path) exists, and was left as it is. Move it away; to use your own CA, pass --ca and --keystore"
        )
    }

    private func createIdentity(_ first: JSON, clusterID: String) throws {
        try identity.write(first["authority"]?.string ?? "", to: .authority)
        if let key = first["authorityKey"]?.string { try identity.write(key, to: .authorityKey) }
        if identity.issuesCertificates { try identity.issue(to: NodeKey(), extraHosts: files.template.hosts) }
        let subject: String = try identity.certificates().own.subject
        try identity.write(
            "\(JoiningNode.record(clusterID: clusterID, nodeID: 1, subject: subject))\n", to: .enrollment)
    }
}
