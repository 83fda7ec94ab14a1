import Admin
import Client
import Messages
import Metadata
import Partitions
import Vocabulary

/// What a restore must bring back besides topics: users, ACLs, znodes and queue positions.
struct BackedUpState {
    private typealias Positions = [String: [TopicPartition: Int64]]

    private let security: [String]
    private let znodes: [String: ZnodeResult]
    private let positions: Positions

    /// Adds a user. The clients of the other state must have stopped.
    init(of cluster: Cluster) {
        let user = AlterUserScramCredentialsRequest.ScramCredentialUpsertion(
            name: "restored", mechanism: 1, iterations: 4096, salt: Array(0..<16),
            saltedPassword: Array(0..<32))
        let request = AlterUserScramCredentialsRequest(upsertions: [user])
        CommandSession.require("a user can be created", in: cluster) { session in
            for result in try session.call(request).results {
                try ClientError.check(result.errorCode, result.errorMessage)
            }
        }
        cluster.run(forMs: 5000) {
            cluster.isConverged
                && cluster.nodes.allSatisfy {
                    $0.topology?.image.lastOffset == cluster.newestImage?.lastOffset
                }
        }
        let options = cluster.workload.options
        let persistent = options.shared + options.guardedPaths + options.paired.flatMap { [$0, $1] }
        znodes = cluster.workload.lastReads.filter { persistent.contains($0.key) }
        (security, positions) = (
            Self.security(of: cluster), Self.positions(of: cluster.shares?.groups ?? [], in: cluster)
        )
    }

    /// - Parameter logs: the restored partitions.
    func check(in restored: Cluster, logs: [RecordLedger]) {
        restored.require("a restore keeps users and ACLs") {
            let found = Self.security(of: restored)
            return found == security ? nil : "it has \(found) instead of \(security)"
        }
        if !znodes.isEmpty { checkZnodes(in: restored) }
        let groups = positions.keys.sorted()
        let found = Self.positions(of: groups, in: restored)
        for group in groups {
            for log in logs {
                guard let old = positions[group]?[log.id] else { continue }
                // The group has passed aborted and removed records without storing that.
                let new = found[group]?[log.id] ?? 0
                let moved = log.offsets(from: min(old, new), to: max(old, new)).first { offset in
                    log[offset].map { $0.transaction == nil } == true && !log.mayBeRemoved(at: offset)
                }
                if moved != nil {
                    restored.world.fail(
                        "a restore keeps queue positions",
                        "\(group) is at \(new) instead of \(old) in \(log.id)")
                }
            }
        }
    }

    private func checkZnodes(in restored: Cluster) {
        let client = restored.addClient(port: SimulatedBroker.zookeeperPort)
        (client.isQuiet, client.isSteady) = (true, true)
        client.start()
        restored.require("a restore keeps znodes") {
            if client.isAnswered { client.audit(everything: true) }
            let found = restored.workload.lastReads
            return znodes.keys.sorted().first { found[$0] != znodes[$0] }.map {
                "\($0) is \(found[$0] as Any) instead of \(znodes[$0]!)"
            }
        }
        restored.hasZnodeClients = false
    }

    private static func security(of cluster: Cluster) -> [String] {
        var users = DescribeUserScramCredentialsRequest()
        var acls = DescribeAclsRequest()
        // 1 stands for any.
        (acls.resourceTypeFilter, acls.patternTypeFilter, acls.operation, acls.permissionType) = (1, 1, 1, 1)
        (acls.resourceNameFilter, acls.principalFilter, acls.hostFilter, users.users) = (nil, nil, nil, nil)
        return CommandSession.require("users and ACLs can be listed", in: cluster) { session in
            try session.call(users).results.map { "\($0)" }
                + session.call(acls).resources.flatMap { resource in
                    resource.acls.map { "\(resource.resourceName) \($0)" }
                }
        }?.sorted() ?? []
    }

    private static func positions(of groups: [String], in cluster: Cluster) -> Positions {
        groups.reduce(into: [:]) { found, group in
            found[group] = CommandSession.require("a share group can be described", in: cluster) { session in
                let partitions =
                    try GroupOperations(session).partitions(ofShareGroups: [group])[group]?.get() ?? []
                return try partitions.reduce(into: [TopicPartition: Int64]()) { starts, partition in
                    try ClientError.check(partition.error.rawValue)
                    starts[partition.place] = partition.startOffset
                }
            }
        }
    }
}
