// The quorum that keeps the cluster's metadata: Kafka's names and defaults (KIP-595, KIP-631, KIP-853). And ZooKeeper's
// protocol: ZooKeeper's names behind `zookeeper.`, with its defaults (its 3.9 administrator's guide) unless marked.
extension ConfigCatalogue {
    @_optimize(none)
    mutating func addBrokerQuorum() {
        add(
            "process.roles", .list, "broker,controller", .listOf(["broker", "controller"]), .high,
            does: """
                A broker holds partitions and serves clients. A controller may vote in the metadata quorum. \
                A node can be both.
                """)
        add(
            "controller.listener.names", .list, "", .any, .high,
            does: """
                Listeners for the metadata quorum, and for admin clients with --bootstrap-controller. The \
                first is advertised to the quorum.
                """)
        add(
            "controller.listener.allow.anonymous", .boolean, "false", .any, .medium,
            does: """
                Serve admin clients that a controller listener does not authenticate, even if all the brokers' \
                listeners authenticate theirs. Needletail only.
                """)
        add(
            "controller.quorum.voters", .list, "", .any, .high,
            does: """
                Voter addresses as id@host:port, used to find the quorum, and by 'format' as the initial \
                voters. Editing the list later does not change which nodes vote.
                """)
        add(
            "controller.quorum.bootstrap.servers", .list, "", .any, .high,
            does: "Controller listeners of some quorum members as host:port, used to find the quorum.")
        add(
            "controller.quorum.election.timeout.ms", .int, "1000", .atLeast(50), .high,
            does: "A voter starts an election after one to two times this long without contact with the quorum leader.")
        add(
            "controller.quorum.restart.wait.ms", .int, "3000", .atLeast(0), .medium,
            does: """
                How long a restarted voter waits for more than a bare majority before it elects a leader, in \
                case its storage was rolled back. Needletail only.
                """)
        add(
            "controller.quorum.trust.local.log", .boolean, "false", .any, .low,
            does: """
                Let a voter whose metadata log is empty, restored or corrupt cast a full vote. This can lose \
                committed metadata; set it for one start only. Needletail only.
                """)
        add(
            "leader.election.wait.ms", .int, "5000", .atLeast(0), .medium,
            does: """
                How long the controller waits for other replicas to report their logs before it elects a \
                restarted replica to lead a leaderless partition. Needletail only.
                """)
        add(
            "broker.heartbeat.interval.ms", .int, "2000", .atLeast(1), .medium,
            does: """
                A broker sends the controller at least two heartbeats per interval. It must be less than \
                broker.session.timeout.ms.
                """)
        add(
            "broker.session.timeout.ms", .int, "3000", .atLeast(1), .medium,
            does: """
                A broker that sends no heartbeat for this long is fenced and loses its leaderships. One \
                whose process has exited is fenced immediately.
                """)
        add(
            "clock.skew.max.ms", .int, "2000", .atLeast(1000), .low,
            does: """
                A node whose wall clock differs from the voters' by more than this uses their time, and is \
                demoted. Needletail only.
                """)
        add(
            "clock.jump.hold.ms", .int, "3600000", .atLeast(0), .low,
            does: """
                How long, at most, expiry ignores a jump of the wall clock on a node that has no other voter to \
                compare with. Needletail only.
                """)
        add(
            "controller.quorum.fetch.timeout.ms", .int, "2000", .atLeast(0), .high, .later,
            does: "Timeout of a voter's fetch from the leader. Needletail uses controller.quorum.election.timeout.ms.")
        add(
            "controller.quorum.auto.join.enable", .boolean, "false", .any, .low, .later,
            does: "Add a controller to the voters automatically.")
        add(
            "controller.quorum.election.backoff.max.ms", .int, "1000", .atLeast(0), .high, .later,
            does: "Maximum delay after a failed election. Needletail uses controller.quorum.election.timeout.ms.")
        add(
            "controller.quorum.append.linger.ms", .int, "25", .atLeast(0), .medium, .later,
            does: "How long the quorum leader batches writes. Needletail batches while an fsync is in progress.")
        add(
            "controller.quorum.request.timeout.ms", .int, "2000", .atLeast(0), .medium, .later,
            does: "Timeout of requests between voters.")
        add(
            "controller.quorum.retry.backoff.ms", .int, "20", .atLeast(0), .low, .later,
            does: "Delay before a voter retries a request.")
        add(
            "initial.broker.registration.timeout.ms", .int, "60000", .atLeast(1), .medium, .later,
            does: "Time limit for registering with the controller at startup.")
        addLater([
            .init(
                .int, "controller.quorum.fetch.max.bytes", "1048576", .atLeast(1),
                "Maximum bytes of the metadata log per fetch."),
            .init(
                .int, "controller.quorum.fetch.snapshot.max.bytes", "1048576", .atLeast(1),
                "Maximum bytes of a snapshot per fetch."),
        ])
    }

    @_optimize(none)
    mutating func addBrokerMetadataLog() {
        add(
            "metadata.log.max.record.bytes.between.snapshots", .long, "20971520", .atLeast(1), .high,
            does: "Take a snapshot of the metadata and znodes after this many bytes of changes.")
        add(
            "metadata.log.max.snapshot.interval.ms", .long, "3600000", .atLeast(0), .high,
            does: "Take a snapshot after this long if anything has changed. 0 disables time-based snapshots.")
        add(
            "metadata.log.dir", .string, nil, .any, .high,
            does: """
                Directory of the metadata log; by default the first of log.dirs. It holds partitions only if \
                log.dirs lists it too. A metadata log that is already in the first of log.dirs stays there.
                """)
        add(
            "metadata.log.segment.bytes", .int, "1073741824", .atLeast(8_388_608), .high, .later,
            does: "Maximum size of a metadata log segment.")
        add(
            "metadata.log.segment.ms", .long, "604800000", .atLeast(0), .high, .later,
            does: "Maximum age of the active metadata log segment.")
        add(
            "metadata.max.retention.bytes", .long, "104857600", .any, .high, .later,
            does: "Retention size of the metadata log and its snapshots.")
        add(
            "metadata.max.retention.ms", .long, "604800000", .any, .high, .later,
            does: "Retention time of the metadata log and its snapshots.")
        add(
            "metadata.max.idle.interval.ms", .int, "500", .atLeast(0), .low, .later,
            does: "Interval between no-op records from an idle controller.")
    }

    @_optimize(none)
    mutating func addZooKeeper() {
        add(
            "zookeeper.listeners", .list, "", .any, .high,
            does: "Addresses for ZooKeeper clients, as host:port. Empty disables the ZooKeeper API.")
        add(
            "zookeeper.tickTime", .int, "2000", .atLeast(1), .medium,
            does: "Length of a tick in milliseconds. It only sets the default session timeout limits.")
        add(
            "zookeeper.minSessionTimeout", .int, "-1", .atLeast(-1), .medium,
            does: "Lowest session timeout in milliseconds. -1 means 2 ticks.")
        add(
            "zookeeper.maxSessionTimeout", .int, "-1", .atLeast(-1), .medium,
            does: "Highest session timeout in milliseconds. -1 means 20 ticks.")
        add(
            "zookeeper.maxClientCnxns", .int, "60", .atLeast(0), .medium,
            does: "Maximum number of ZooKeeper connections from one IP address. 0 means no limit.")
        add(
            "zookeeper.jute.maxbuffer", .int, "1048575", .range(1024, 1 << 24), .medium,
            does: "Maximum size of a ZooKeeper request in bytes, which also limits znode data.")
        add(
            "zookeeper.globalOutstandingLimit", .int, "1000", .atLeast(1), .medium,
            does: "Stop reading from ZooKeeper clients when this many requests await a response.")
        add(
            "zookeeper.4lw.commands.whitelist", .list, "srvr", .any, .medium,
            does: "Enabled four-letter commands, or * for all.")
        add(
            "zookeeper.reconfigEnabled", .boolean, "false", .any, .medium,
            does: "Allow ZooKeeper clients to change the quorum's members with reconfig.")
        add(
            "zookeeper.readonlymode.enabled", .boolean, "false", .any, .medium,
            does: "While the quorum is unreachable, serve reads to clients that accept read-only mode.")
        add(
            "zookeeper.extendedTypesEnabled", .boolean, "true", .any, .low,
            does: "Allow TTL znodes. ZooKeeper's default is false.")
        add(
            "zookeeper.enforceQuota", .boolean, "true", .any, .low,
            does: "Reject writes that exceed a hard quota. ZooKeeper's default is false.")
        add(
            "zookeeper.znode.container.checkIntervalMs", .int, "60000", .atLeast(1), .low,
            does: "Interval between deletions of empty container znodes and expired TTL znodes.")
        add(
            "zookeeper.skipACL", .string, "no", .oneOf(["no", "yes", "false", "true"]), .low,
            does: "Skip ACL checks, which gives every client full access to znodes.")
        add(
            "zookeeper.DigestAuthenticationProvider.superDigest", .password, nil, .any, .low,
            does: "Superuser that bypasses ACLs, as super:DIGEST. DIGEST is the base64 SHA-1 of super:PASSWORD.")
        add(
            "zookeeper.sasl.jaas.config", .password, nil, .any, .medium,
            does: "SASL users of the ZooKeeper port, as a JAAS entry for DigestLoginModule. Needletail only.")
        add(
            "zookeeper.sessionRequireClientSASLAuth", .boolean, "false", .any, .medium,
            does: "Require ZooKeeper clients to authenticate with SASL.")
        add(
            "zookeeper.enforce.auth.enabled", .boolean, "false", .any, .medium,
            does: "Require ZooKeeper clients to authenticate with one of zookeeper.enforce.auth.schemes.")
        add(
            "zookeeper.enforce.auth.schemes", .list, "", .listOf(["sasl", "x509", "digest", "ip"]), .medium,
            does: "Schemes that satisfy zookeeper.enforce.auth.enabled. Any client can satisfy digest and ip.")
        add(
            "zookeeper.allowSaslFailedClients", .boolean, "false", .any, .low,
            does: "Keep the connection of a client whose SASL login failed, unless SASL is required.")
        add("zookeeper.superUser", .list, "", .any, .low, does: "SASL users that bypass znode ACLs.")
        add(
            "zookeeper.X509AuthenticationProvider.superUser", .string, nil, .any, .low,
            does: "Certificate subject that bypasses znode ACLs.")
    }
}
