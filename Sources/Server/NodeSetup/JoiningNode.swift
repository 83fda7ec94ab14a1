import ClientRuntime
import JSONValues
package import Server
import TLS

/// `cluster join`. It changes nothing on this machine until the cluster has enrolled the node.
///
/// A run that is interrupted before it stores its key leaves a node enrolled that never starts. The next run replaces
/// that node, because it has the same address.
package struct JoiningNode {
    private static let bootstrapServersMax: Int = 3

    private var files: NodeFiles
    private let server: Listener
    private let token: JoinSecret
    private var identity: NodeIdentity { files.identity }

    /// - Parameter server: the HTTP listener of a running node.
    package init(_ template: NodeTemplate, through server: Listener, token: JoinSecret) throws {
        (files, self.server, self.token) = (try NodeFiles(template), server, token)
    }

    static func record(clusterID: String, nodeID: Int32, subject: String) -> JSON {
        ["clusterId": .string(clusterID), "nodeId": .of(nodeID), "subject": .string(subject)]
    }

    package mutating func setUp() throws -> SetupResult {
        let stored: JSON? = try files.layout.actingAsOwner { try readEnrollment() }
        if stored == nil, !files.isConfigured {
            try files.requireNoData()
            try files.requireNoAdminFile(unless: false)
        }
        let key: NodeKey? = try files.layout.actingAsOwner {
            try !identity.issuesCertificates
                ? nil : identity.has(.keyStore) ? NodeKey(.file(identity.path(.keyStore))) : NodeKey()
        }
        let subject: String = try key?.subject ?? files.checkKeyStore(trusting: nil).subject
        let request: JSON = [
            "subject": .string(subject), "controller": .string(identity.controller.address),
            "others": .strings(files.advertised(forBrokers: true).map { [$0.address] } ?? []),
            "needsAuthorityKey": .bool(key != nil),
        ]
        var (record, isReplacement) = (stored ?? .null, false)
        if stored?["subject"]?.string == subject {
            try requireStillEnrolled(request)
            if files.isConfigured, try files.isFormatted() { return files.result(wasComplete: true) }
        } else {
            let response: JSON = try enroll(request, stored: stored)
            (record, isReplacement) = (
                try store(response, key: key, subject: subject), response["isRegistered"]?.isTrue == true
            )
        }
        try finish(record)
        var result: SetupResult = files.result(wasComplete: false)
        result.isReplacement = isReplacement
        return result
    }

    private var startOver: String {
        "To join as a new node, move \(files.layout.configFile), \(files.layout.adminFile), \(identity.directory) and the log directories away"
    }

    private func readEnrollment() throws -> JSON? {
        if identity.has(.firstStart) {
            throw SetupError("'cluster init' has begun another cluster here. \(startOver)")
        }
        guard let stored = try identity.readJSON(.enrollment) else { return nil }
        if let trusted = try? identity.trusted(), trusted.pem(withFingerprint: token.pin) == nil {
            throw SetupError(
                "this node belongs to cluster \(stored["clusterId"]?.string ?? ""), and the token to another. \(startOver)"
            )
        }
        return stored
    }

    /// The command also starts the node, so it must work with an expired token, and while the cluster is down.
    private func requireStillEnrolled(_ request: JSON) throws {
        do {
            if try JoinClient(to: server, token: token, waits: false).post("check", request)["isEnrolled"]?
                .isTrue == true
            {
                return
            }
        } catch {
            guard let refusal = error as? JoinClient.Refusal, refusal.status == 409 else { return }
            throw refusal
        }
        throw SetupError("this node was removed from the cluster, or replaced. \(startOver)")
    }

    private func enroll(_ request: JSON, stored: JSON?) throws -> JSON {
        try files.requireWritable()
        let client = try JoinClient(to: server, token: token, waits: true)
        let plan: JSON = try client.post("check", request)
        try requireSameNode(as: plan, stored: stored)
        if !identity.issuesCertificates {
            _ = try files.checkKeyStore(trusting: plan["certificates"]?.string ?? "")
        }
        // This comes before the node's own ports are open, or a peer named localhost would seem reachable.
        for peer in plan["peers"]?.items ?? [] where peer["isRunning"]?.isTrue == true {
            for case let address? in ["controller", "replication"].map({
                peer[$0]?.string.flatMap { Listener("PEER://\($0)") }
            }) {
                guard let problem = AddressCheck.problem(reaching: address) else { continue }
                throw SetupError(
                    "cannot reach node \(peer["id"] ?? .null) at \(address.address): \(problem)",
                    isUnreachable: true)
            }
        }
        let response: JSON = try AddressCheck.holdingPorts(of: files.settings) {
            try client.post("enroll", request.adding(["nonce": .string($0)]))
        }
        try requireSameNode(as: response, stored: stored)
        return response
    }

    /// A node that has its properties or its data must get its id back.
    private func requireSameNode(as response: JSON, stored: JSON?) throws {
        let own: JSON? =
            files.isConfigured
            ? Self.record(
                clusterID: files.settings.clusterID ?? "", nodeID: files.settings.nodeID, subject: "")
            : stored
        guard let own, ["clusterId", "nodeId"].contains(where: { own[$0] != response[$0] }) else { return }
        throw SetupError(
            "this machine was node \(own["nodeId"] ?? .null) of cluster \(own["clusterId"]?.string ?? ""), which that cluster does not have at this address. \(startOver)"
        )
    }

    private func store(_ response: JSON, key: NodeKey?, subject: String) throws -> JSON {
        guard let clusterID = response["clusterId"]?.string,
            let nodeID = response["nodeId"]?.integer.flatMap(Int32.init(exactly:)),
            let certificates = response["certificates"]?.string
        else { throw SetupError("\(server.address) has sent an incomplete response") }
        let record: JSON = Self.record(clusterID: clusterID, nodeID: nodeID, subject: subject)
        let peers: [JSON] = response["peers"]?.items ?? []
        let runningFirst = [true, false].flatMap { wanted in
            peers.filter { $0["isRunning"]?.isTrue == wanted }
        }
        try files.layout.createDirectories(identity: identity.directory)
        try files.layout.actingAsOwner {
            if !identity.has(.enrollment) || !identity.has(.authority) {
                try identity.write(certificates, to: .authority)
            }
            if let key {
                try identity.write(response["authorityKey"]?.string ?? "", to: .authorityKey)
                try identity.issue(to: key, extraHosts: files.template.hosts)
            }
            try identity.write(
                runningFirst.map { ($0["controller"]?.string ?? "") + "\n" }.joined(), to: .peers)
            try identity.write("\(record)\n", to: .enrollment)
        }
        return record
    }

    private mutating func finish(_ record: JSON) throws {
        guard let clusterID = record["clusterId"]?.string,
            let nodeID = record["nodeId"]?.integer.flatMap(Int32.init(exactly:))
        else { throw SetupError("\(identity.path(.enrollment)) is corrupt. \(startOver)") }
        let peers = try files.layout.actingAsOwner { try identity.read(.peers) ?? "" }.split(separator: "\n")
        try files.assign(
            nodeID: nodeID, clusterID: clusterID,
            peers: peers.prefix(Self.bootstrapServersMax).map(String.init))
        try files.format(as: .none)
        // The node's own certificate makes it an admin, also after the loss of the machine with the admin's password.
        var admin = [
            ("bootstrap.servers", files.advertised(forBrokers: true)?.address ?? ""),
            ("security.protocol", "SSL"),
        ]
        if case .file(let path)? = identity.tls.keyStore {
            admin += [("ssl.keystore.type", "PEM"), ("ssl.keystore.location", path)]
        }
        if let password = identity.tls.keyStorePassword { admin.append(("ssl.keystore.password", password)) }
        if let password = identity.tls.keyPassword { admin.append(("ssl.key.password", password)) }
        try files.complete(admin: admin)
    }
}
