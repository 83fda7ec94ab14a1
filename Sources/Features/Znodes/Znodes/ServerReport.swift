import BrokerRuntime
import Configuration
import Consensus
import Coordination
import HashTreeCollections
import MetadataLog
import Quorum
import Vocabulary

/// Answers to four-letter words, in the form that ZooKeeper's tools read.
struct ServerReport {
    private let server: ZnodeServer
    private let clients: ZnodeClients
    private let watches: WatchTable
    private let settings: CoordinationSettings
    private let state: ClusterState
    private let quorum: QuorumFigures
    private let now: Moment
    private let asker: ZooKeeperConnection

    init(of server: ZnodeServer, for asker: ZooKeeperConnection) {
        self.asker = asker
        self.server = server
        clients = server.clients
        watches = server.watches
        settings = server.settings
        state = server.quorum.state
        quorum = server.quorum.figures
        now = server.turn.now
    }

    /// What clients take us for: kazoo and others decide by it what they may ask.
    static let zooKeeperVersion = "3.9.3-needletail"

    func answer(to word: FourLetterWord) -> String {
        let config = server.quorum.config
        let isOffered = config[ZnodeProperties.commands].contains { $0 == "*" || $0 == word.rawValue }
            || word == .isro && config[ZnodeProperties.readOnlyModeEnabled]
        guard isOffered else { return "\(word) is not executed because it is not in the whitelist.\n" }
        guard server.clusterAccess.admits(word, from: asker) else {
            return "\(word) is not executed because it needs a client certificate with permission on the cluster.\n"
        }
        return answer(word)
    }

    /// Clients and monitors depend on `envi` and `mntr`, so these leave out what the asker may not know.
    private var showsCluster: Bool { server.clusterAccess.allows(.describe, asker) }

    private func answer(_ word: FourLetterWord) -> String {
        switch word {
        case .ruok: "imok"
        case .isro: server.isCutOff ? "ro" : "rw"
        case .srvr: serverText
        case .stat: statText
        case .conf: confText
        case .cons: clientsText(isLong: true) + "\n"
        case .crst: resetConnections()
        case .srst: resetServer()
        case .dirs: "datadir_size: \(quorum.snapshotBytes)\nlogdir_size: \(quorum.logBytes)\n"
        case .dump: dumpText
        case .envi: enviText
        case .gtmk: "1\n"
        case .stmk: "Trace masks are not supported; use the log level.\n"
        case .hash: "\(hex(Int64(bitPattern: state.coordination.digest)))\n"
        case .mntr: monitorText
        case .wchs:
            "\(watches.watcherCount) connections watching \(watches.pathCount) paths\n"
                + "Total watches:\(watches.count)\n"
        case .wchc, .wchp: watchesText(byPath: word == .wchp)
        }
    }

    private func watchesText(byPath: Bool) -> String {
        guard watches.count <= Self.watchesListedMax else {
            return "There are \(watches.count) watches, too many to list; wchs counts them.\n"
        }
        var list = Listing()
        if byPath {
            for (path, watchers) in watches.watchersByPath {
                list.add(path)
                for watcher in watchers { list.add(indented: hex(watcher)) }
            }
        } else {
            for (watcher, paths) in watches.pathsByWatcher {
                list.add(hex(watcher))
                for path in paths { list.add(indented: path) }
            }
        }
        return list.text + "\n"
    }

    /// To sort more would hold up heartbeats.
    private static var watchesListedMax: Int { 100_000 }

    private func clientsText(isLong: Bool) -> String {
        var list = Listing()
        for client in clients.all { list.add(" " + line(client, isLong: isLong)) }
        return list.text
    }

    private var mode: String {
        if server.isCutOff { return "read-only" }
        if quorum.voters.count == 1, quorum.isLeader { return "standalone" }
        if quorum.isLeader { return "leader" }
        return quorum.isVoter ? "follower" : "observer"
    }

    private var serverText: String {
        if !server.quorum.hasLeader, !server.isCutOff {
            return "This ZooKeeper instance is not currently serving requests\n"
        }
        return "Zookeeper version: \(Self.zooKeeperVersion), built on needletail\n" + countsText
    }

    @_optimize(none)
    private var countsText: String {
        let latency = clients.statistics.latency
        return """
            Latency min/avg/max: \(latency.min)/\(oneDigit(latency.average))/\(latency.max)
            Received: \(clients.statistics.received)
            Sent: \(clients.statistics.sent)
            Connections: \(clients.byConnection.count)
            Outstanding: \(clients.outstanding)
            Zxid: \(hex(state.zxid))
            Mode: \(mode)
            Node count: \(state.coordination.tree.count)

            """
    }

    private var statText: String {
        "Zookeeper version: \(Self.zooKeeperVersion), built on needletail\nClients:\n\(clientsText(isLong: false))\n" + countsText
    }

    private func line(_ client: ZooKeeperConnection, isLong: Bool) -> String {
        let counts = client.statistics
        let isOpen = if case .open = client.state { true } else { false }
        var text =
            "/\(client.connection.peer):\(client.connection.peerPort)[\(isOpen ? 1 : 0)](queued=\(client.outstanding),"
        text += "recved=\(counts.received),sent=\(counts.sent)"
        if isLong, client.session != 0 {
            let lastOperation = counts.lastOperation.map { "\($0)".uppercased() } ?? "NA"
            text += ",sid=\(hex(client.session)),lop=\(lastOperation),est=\(counts.established)"
            text +=
                ",to=\(client.timeoutMs),lcxid=\(hex(Int64(counts.lastXid))),lzxid=\(hex(counts.lastZxid))"
            text += ",lresp=\(now.timestamp),llat=\(counts.latency.last),minlat=\(counts.latency.min)"
            text += ",avglat=\(Int64(counts.latency.average)),maxlat=\(counts.latency.max)"
        }
        return text + ")"
    }

    @_optimize(none)
    private var confText: String {
        var lines = [
            "dataDir=\(quorum.directory)", "tickTime=\(settings.tickMs)",
            "maxClientCnxns=\(server.quorum.config[ZnodeProperties.maxClientCnxns])",
            "minSessionTimeout=\(settings.sessionTimeoutMinMs)",
            "maxSessionTimeout=\(settings.sessionTimeoutMaxMs)",
            "serverId=\(server.quorum.config.nodeID)", "electionTimeout=\(server.quorum.config.quorum.electionTimeoutMs)",
        ]
        lines += quorum.voters
        return lines.map(Escape.terminal).joined(separator: "\n") + "\n"
    }

    private var dumpText: String {
        let sessions = state.coordination.sessions.values.sorted { $0.id < $1.id }
        var list = Listing()
        list.add("SessionTracker dump:")
        list.add("Session Sets (\(sessions.count)):")
        for session in sessions { list.add(indented: "\(hex(session.id)) timeout \(session.timeoutMs) ms") }
        list.add("ephemeral nodes dump:")
        list.add("Sessions with Ephemerals (\(state.coordination.tree.ephemeralOwnerCount)):")
        for session in sessions where !list.isFull {
            let paths = state.coordination.ephemerals(of: session.id, prefix: "/")
            if paths.isEmpty { continue }
            list.add("\(hex(session.id)):")
            for path in paths { list.add(indented: path) }
        }
        let connected = clients.all.filter { $0.session != 0 }
        list.add("Connections dump:")
        list.add("Connections Sets (\(connected.count)):")
        for client in connected { list.add(indented: line(client, isLong: true)) }
        return list.text
    }

    private var enviText: String {
        """
        Environment:
        zookeeper.version=\(Self.zooKeeperVersion), built on needletail
        host.name=\(Escape.terminal(showsCluster ? server.quorum.config.endpoints.first?.host ?? "" : ""))
        os.name=Linux
        user.dir=\(Escape.terminal(showsCluster ? quorum.directory : ""))

        """
    }

    @_optimize(none)
    private var monitorText: String {
        let latency = clients.statistics.latency
        var rows: [(String, String)] = [
            ("zk_version", "\(Self.zooKeeperVersion), built on needletail"),
            ("zk_server_state", mode), ("zk_avg_latency", oneDigit(latency.average)),
            ("zk_max_latency", "\(latency.max)"), ("zk_min_latency", "\(latency.min)"),
            ("zk_packets_received", "\(clients.statistics.received)"),
            ("zk_packets_sent", "\(clients.statistics.sent)"),
            ("zk_num_alive_connections", "\(clients.byConnection.count)"),
            ("zk_outstanding_requests", "\(clients.outstanding)"),
            ("zk_znode_count", "\(state.coordination.tree.count)"),
            ("zk_watch_count", "\(watches.count)"),
            ("zk_ephemerals_count", "\(state.coordination.tree.ephemeralCount)"),
            ("zk_global_sessions", "\(state.coordination.sessions.count)"),
            ("zk_approximate_data_size", "\(state.coordination.tree.dataBytes)"),
            ("zk_uptime", "\(now.timestamp.milliseconds - server.started.milliseconds)"),
        ]
        if quorum.isLeader, showsCluster {
            rows += [
                ("zk_learners", "\(quorum.followers + quorum.observers)"),
                ("zk_synced_followers", "\(quorum.followers)"),
                ("zk_synced_observers", "\(quorum.observers)"),
            ]
        }
        return rows.map { "\($0.0)\t\($0.1)\n" }.joined()
    }

    private func resetConnections() -> String {
        for client in clients.all {
            let established = client.statistics.established
            client.statistics = ClientStatistics()
            client.statistics.established = established
        }
        return "Connection stats reset.\n"
    }

    private func resetServer() -> String {
        server.clients.statistics = ClientStatistics()
        return "Server stats reset.\n"
    }
}

/// Lines for people: what is longer than anybody reads is cut off.
private struct Listing {
    private(set) var text = ""
    private(set) var isFull = false

    private static let bytesMax = 4 << 20

    mutating func add(_ line: @autoclosure () -> String) { append(Escape.terminal(line())) }
    mutating func add(indented line: @autoclosure () -> String) { append("\t" + Escape.terminal(line())) }

    private mutating func append(_ line: @autoclosure () -> String) {
        if isFull { return }
        text += line() + "\n"
        guard text.utf8.count > Self.bytesMax else { return }
        isFull = true
        text += "...\n"
    }
}

/// A number with one or four digits behind the point, as ZooKeeper prints averages.
private func oneDigit(_ value: Double) -> String {
    let scaled = Int64((value * 10_000).rounded())
    let fraction = String(scaled % 10_000)
    var digits = String(repeating: "0", count: 4 - fraction.count) + fraction
    while digits.count > 1, digits.last == "0" { digits.removeLast() }
    return "\(scaled / 10_000).\(digits)"
}
