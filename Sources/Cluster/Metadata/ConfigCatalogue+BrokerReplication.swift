import Vocabulary

// How brokers copy from each other, and who leads.
extension ConfigCatalogue {
    @_optimize(none)
    mutating func addBrokerReplication() {
        add(
            "min.insync.replicas", .int, "1", .atLeast(1), .high, reach: .clusterWide,
            does: """
                Default for a topic's min.insync.replicas. The file's value only initializes a new cluster; \
                after that, change the dynamic cluster default.
                """)
        add(
            "unclean.leader.election.enable", .boolean, "false", .any, .high, reach: .clusterWide,
            does: "Default for a topic's unclean.leader.election.enable.")
        add(
            "unclean.leader.election.interval.ms", .long, "300000", .atLeast(1), .high, .later,
            does: "Interval of Kafka's scan for leaderless partitions.")
        add(
            "replica.lag.time.max.ms", .long, "30000", .any, .high,
            does: "A follower that has not caught up for this long is removed from the ISR.")
        add(
            "replica.stall.time.max.ms", .int, "1000", .atLeast(0), .medium, reach: .clusterWide,
            does: """
                A follower that alone holds back commits, and makes no progress for this long, is removed from \
                the ISR early. 0 disables early removal, also of demoted brokers. Needletail only.
                """)
        add(
            "broker.demotion.enable", .boolean, "true", .any, .medium, reach: .clusterWide,
            does: """
                Whether the controller moves leaderships away from a broker with a faulty disk, network link or \
                clock. Needletail only.
                """)
        add(
            "replica.fetch.min.bytes", .int, "1", .any, .high, .later,
            does: "Number of bytes that a follower's fetch waits for.")
        add(
            "replica.fetch.wait.max.ms", .int, "500", .any, .high, .later,
            does: "How long a follower's fetch waits for data.")
        add(
            "replica.fetch.max.bytes", .int, "1048576", .atLeast(0), .medium, .atStart,
            does: "Maximum bytes per partition in a follower's fetch.")
        add(
            "replica.fetch.response.max.bytes", .int, "10485760", .atLeast(0), .medium, .atStart,
            does: "Maximum total bytes in a follower's fetch. At most 4 MiB are used.")
        add(
            "replica.fetch.backoff.ms", .int, "1000", .atLeast(0), .medium, .later,
            does: "Delay before a follower retries a failed fetch.")
        add(
            "replica.socket.timeout.ms", .int, "30000", .any, .high, .later,
            does: "How long a follower waits for a response.")
        add(
            "replica.socket.receive.buffer.bytes", .int, "65536", .any, .high, .later,
            does: "SO_RCVBUF of replication connections.")
        add(
            "replica.high.watermark.checkpoint.interval.ms", .long, "5000", .any, .high,
            does: "Interval between high watermark checkpoints, capped at half of replica.lag.time.max.ms.")
        add(
            "replica.selector.class", .string, nil, .any, .medium,
            does: """
                A value ending in RackAwareReplicaSelector lets consumers fetch from a follower in their \
                rack (KIP-392). Other values are ignored.
                """)
        add(
            "num.replica.fetchers", .int, "1", .any, .high, reach: .clusterWide, .later,
            does: "Number of Kafka's fetcher threads per leader.")
        add(
            "num.replica.alter.log.dirs.threads", .int, nil, .any, .high, .later,
            does: "Number of threads that move replicas between log directories.")
        add(
            "auto.leader.rebalance.enable", .boolean, "true", .any, .high,
            does: "Periodically move leadership back to preferred replicas.")
        add(
            "leader.imbalance.check.interval.seconds", .long, "300", .atLeast(1), .high,
            does: "Interval between automatic preferred leader elections.")
        add(
            "leader.imbalance.per.broker.percentage", .int, "10", .any, .high, .later,
            does: "Leader imbalance that triggers a preferred leader election.")
        add(
            "controlled.shutdown.enable", .boolean, "true", .any, .medium, .later,
            does: "Hand over leadership before stopping. Needletail always does.")
        for side in ["leader", "follower", "alter.log.dirs"] {
            let name =
                side == "alter.log.dirs" ? "replica.alter.log.dirs.io" : "\(side).replication.throttled"
            let rate = side == "alter.log.dirs" ? "\(name).max.bytes.per.second" : "\(name).rate"
            add(
                rate, .long, "9223372036854775807", .atLeast(0), .medium, reach: .clusterWide,
                does: Self.throttleText(side))
        }
        addLater([
            .init(
                .int, "replication.quota.window.num", "11", .atLeast(1),
                "Number of sample windows for replication throttles."),
            .init(
                .int, "replication.quota.window.size.seconds", "1", .atLeast(1),
                "Length of a sample window for replication throttles."),
            .init(
                .int, "alter.log.dirs.replication.quota.window.num", "11", .atLeast(1),
                "Number of sample windows for throttling moves between log directories."),
            .init(
                .int, "alter.log.dirs.replication.quota.window.size.seconds", "1", .atLeast(1),
                "Length of a sample window for throttling moves between log directories."),
        ])
    }

    private static func throttleText(_ side: String) -> String {
        switch side {
        case "leader": "Bytes per second that this broker sends to followers outside the ISR, for throttled replicas."
        case "follower": "Bytes per second that this broker fetches for its throttled replicas outside the ISR."
        default: "Bytes per second for moving replicas between this broker's log directories."
        }
    }
}
