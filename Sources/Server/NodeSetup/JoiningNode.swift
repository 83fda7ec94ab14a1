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
    private let replaces: Bool
    /// Off where a firewall keeps the nodes from these ports.
    package var checksClientPorts: Bool = true
    /// The operator gives up what only the machine that replaced this one has.
    package var discardsSuccessor: Bool = false
    private var identity: NodeIdentity { files.identity }

    /// - Parameter server: the HTTP listener of a running node.
    /// - Parameter replaces: the operator accepts that a stopped node at this address loses its place.
    package init(_ template: NodeTemplate, through server: Listener, token: JoinSecret, replaces: Bool) throws
    {
        (files, self.server, self.token, self.replaces) = (try NodeFiles(template), server, token, replaces)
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
        let http: Listener? = files.settings.httpListener.flatMap {
            ["", "0.0.0.0", "::", identity.controller.host].contains($0.host)
                ? Listener(name: "", host: identity.controller.host, port: $0.port) : nil
        }
        let others: [Listener?] =
            [files.advertised(forBrokers: true)]
            + (checksClientPorts ? [files.advertised(forBrokers: false), http] : [])
        let request: JSON = [
            "subject": .string(subject), "controller": .string(identity.controller.address),
            "others": .strings(others.compactMap { $0?.address }),
            "needsAuthorityKey": .bool(key != nil),
            "formerId": .of(replaces && files.isConfigured ? files.settings.nodeID : nil),
            "discardsDirectoriesExcept": .strings(discardsSuccessor ? files.directoryIDs : []),
        ]
        var (record, isReplacement) = (stored ?? .null, false)
        if stored?["subject"]?.string == subject, !replaces || !isLockedOut(request) {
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
        let stored: JSON? = try identity.readJSON(.enrollment)
        let isPinned: Bool = (try? identity.trusted())?.pem(withFingerprint: token.pin) != nil
        guard let stored else {
            guard !isPinned,
                let file = [NodeIdentity.File.authority, .authorityKey].first(where: identity.has)
            else { return nil }
            throw SetupError("\(identity.path(file)) is of another CA, and was left as it is. Move it away")
        }
        // A token from before a change of the CA fits no cluster, and must not keep its node from starting.
        if !isPinned, !files.isConfigured || (try? JoinClient(to: server, token: token, waits: false)) != nil,
            identity.has(.authority)
        {
            throw SetupError(
                "this node belongs to cluster \(stored["clusterId"]?.string ?? ""), and the token has another CA. If 'cluster recover' has given this cluster a new one, move only \(identity.directory) away. \(startOver)"
            )
        }
        return stored
    }

    /// False if the cluster cannot be asked, because the command also starts the node.
    private func isLockedOut(_ request: JSON) -> Bool {
        do {
            let plan: JSON = try JoinClient(to: server, token: token, waits: false).post("check", request)
            // A successor can have the same subject.
            let former: [String] = plan["formerDirectories"]?.items.compactMap(\.string) ?? []
            return plan["isEnrolled"]?.isTrue == false
                || hasSuccessor(plan) && former.contains(where: files.directoryIDs.contains)
        } catch {
            complain(
                "warning: --replace has no effect, and a node that was removed or replaced stays out: \(error)"
            )
            return false
        }
    }

    private func hasSuccessor(_ plan: JSON) -> Bool {
        let registered: [String] = plan["directories"]?.items.compactMap(\.string) ?? []
        return !registered.isEmpty && !registered.contains(where: files.directoryIDs.contains)
    }

    /// The command also starts the node, so it must work with an expired token, and while the cluster is down.
    private func requireStillEnrolled(_ request: JSON) throws {
        do {
            let response: JSON = try JoinClient(to: server, token: token, waits: false).post("check", request)
            if response["isEnrolled"]?.isTrue == true { return try addPeers(of: response) }
        } catch {
            guard let refusal = error as? JoinClient.Refusal, refusal.status == 409 else { return }
            throw refusal
        }
        throw SetupError(
            "this node was removed from the cluster, or replaced. To return with its id and its data, pass --replace. \(startOver)"
        )
    }

    /// A node that was rolled back may know no other.
    private func addPeers(of response: JSON) throws {
        try files.layout.actingAsOwner {
            let known: [String] = try (identity.read(.peers) ?? "").split(separator: "\n").map(String.init)
            let new: [String] = (response["peers"]?.items ?? []).compactMap { $0["controller"]?.string }
                .filter { !known.contains($0) }
            if !new.isEmpty { try identity.write((known + new).map { $0 + "\n" }.joined(), to: .peers) }
        }
    }

    private func enroll(_ request: JSON, stored: JSON?) throws -> JSON {
        try files.requireWritable()
        let client = try JoinClient(to: server, token: token, waits: true)
        let plan: JSON = try client.post("check", request)
        try requireSameNode(as: plan, stored: stored)
        try requireNoLoss(plan)
        if let rack = plan["rack"]?.string, files.template.rack == nil, !files.isConfigured {
            throw SetupError(
                "this machine would replace node \(plan["nodeId"] ?? .null) of rack \(rack). Pass its rack with --rack"
            )
        }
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
            let request: JSON = request.adding(["nonce": .string($0)])
            try requireReachable(from: plan["peers"]?.items ?? [], request)
            return try client.post("enroll", request)
        }
        try requireSameNode(as: response, stored: stored)
        return response
    }

    /// The metadata has no HTTP addresses, so this skips a node whose HTTP port is not that of `server`.
    private func requireReachable(from peers: [JSON], _ request: JSON) throws {
        let hosts: [String] = peers.filter { $0["isRunning"]?.isTrue == true }.compactMap {
            Listener("PEER://\($0["controller"]?.string ?? "")")?.host
        }
        for host in Set(hosts).subtracting([server.host]).sorted() {
            let peer = Listener(name: server.name, host: host, port: server.port)
            do {
                _ = try JoinClient(to: peer, token: token, waits: false).post("probe", request, isSlow: true)
            } catch {
                if let refusal = error as? JoinClient.Refusal, refusal.status == 409 { throw refusal }
            }
        }
    }

    /// The disk on which the id last ran may have records that no other has.
    private func requireNoLoss(_ plan: JSON) throws {
        guard let count = plan["offlinePartitions"]?.integer, count > 0 else { return }
        let (id, risk): (JSON, String) = (
            plan["nodeId"] ?? .null, "which may have the only current copy of \(count) partitions"
        )
        // For a machine that was a node, --replace means its return, and not that the other disk is lost.
        guard identity.has(.enrollment) || !files.directoryIDs.isEmpty else {
            if replaces { return }
            throw SetupError(
                "this machine would replace node \(id), \(risk). Start that node, or if its disk is lost, pass --replace"
            )
        }
        guard hasSuccessor(plan), !discardsSuccessor else { return }
        throw SetupError(
            "node \(id) has run on another disk since, \(risk). Start that machine, or to give up what only it has, pass --discard-successor"
        )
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
            "this machine was node \(own["nodeId"] ?? .null) of cluster \(own["clusterId"]?.string ?? ""), which that cluster does not have at this address. To return with its id and its data, pass --replace. \(startOver)"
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
