import Vocabulary

// The broker's own configurations: Kafka's names and defaults (its 4.4 configuration pages), and ours where marked.
extension ConfigCatalogue {
    @_optimize(none)
    mutating func addBrokerBasics() {
        add(
            "node.id", .int, "1", .atLeast(0), .high,
            does: "Unique id of this broker. It must match the id recorded in the log directories.")
        add("broker.id", .int, nil, .atLeast(-1), .high, does: "Older name of node.id, used only if node.id is not set. It must then be 0 or higher.")
        add(
            "cluster.id", .string, nil, .nonEmpty, .medium,
            does: "Id for a new cluster; random if unset. Log directories of another cluster are refused. Needletail only.")
        add(
            "broker.rack", .string, nil,
            does: "Rack or zone of this broker. The replicas of a partition are spread across racks.")
        add(
            "http.listener", .string, "127.0.0.1:8080",
            does: "host:port of the HTTP server for the console, the API, /metrics, /health and /ready. Empty disables it. Needletail only.")
        add(
            SchemaConfig.listener, .string, "",
            does: "host:port of the schema registry's REST API. Empty disables it. Needletail only.")
        add(
            "http.console.enable", .boolean, "true",
            does: "Serve the console and /api/v1 on http.listener. Needletail only.")
        add(
            "http.allowed.hosts", .list, "",
            does: "More names, as host or host:port, under which clients reach the console and the API. Needletail only.")
        add(
            "http.api.allow.anonymous", .boolean, "false", .any, .medium,
            does: "Serve the API without credentials, as User:ANONYMOUS, on any address. No effect while every client listener requires authentication. Needletail only.")
        add(
            "num.partitions", .int, "1", .atLeast(1),
            does: "Partition count of a new topic when the request gives none.")
        add(
            "default.replication.factor", .int, "1", .atLeast(1),
            does: "Replication factor of a new topic when the request gives none.")
        add(
            "auto.create.topics.enable", .boolean, "true", .any, .high,
            does: "Create a missing topic when a client requests its metadata and allows creation.")
        add(
            "delete.topic.enable", .boolean, "true", .any, .high, does: "Allow topics to be deleted.")
        add(
            "create.topic.policy.class.name", .class, nil, .any, .low, .later,
            does: "Java class that validates new topics.")
        add(
            "alter.config.policy.class.name", .class, nil, .any, .low, .later,
            does: "Java class that validates configuration changes.")
        add(
            "producer.id.expiration.ms", .int, "86400000", .atLeast(1), .low, reach: .clusterWide,
            does: "How long a partition keeps the deduplication state of an idle producer.")
        add(
            "producer.id.expiration.check.interval.ms", .int, "600000", .atLeast(1), .low, .later,
            does: "Interval of Kafka's scan for expired producer ids.")
        add(
            "background.threads", .int, "10", .atLeast(1), .high, reach: .clusterWide, .later,
            does: "Size of Kafka's background thread pool. Needletail sizes its pools itself.")
        add(
            "request.timeout.ms", .int, "30000", .atLeast(0), .high, .later,
            does: "Timeout of requests between brokers.")
        add(
            "metric.reporters", .list, "", .any, .low, reach: .clusterWide, .later,
            does: "Java classes that export metrics. Needletail serves metrics on http.listener.")
    }

    @_optimize(none)
    mutating func addBrokerNetwork() {
        add(
            "listeners", .list, "PLAINTEXT://:9092", .nonEmpty, .high, reach: .perBroker, .atStart,
            does: "Addresses to listen on, as NAME://host:port.")
        add(
            "advertised.listeners", .list, nil, .any, .high,
            does: "Addresses that clients and other brokers are told to use. Defaults to 'listeners'.")
        add(
            "listener.security.protocol.map", .string,
            "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT", .any, .low,
            reach: .perBroker, .atStart, does: "NAME:PROTOCOL for each listener. ZOOKEEPER:SSL and HTTP:SSL enable TLS on those ports.")
        add(
            "inter.broker.listener.name", .string, nil, .any, .medium,
            does: """
                Listener for replication and forwarded requests. Defaults to each broker's first plaintext listener \
                whose advertised address no other broker shares.
                """)
        add(
            "request.forwarding", .string, "auto", .oneOf(["auto", "always", "never"]),
            does: """
                Forward requests to the partition leader or coordinator. With auto, only listeners that share \
                their advertised address with another broker do so. Needletail only.
                """)
        add(
            "security.inter.broker.protocol", .string, "PLAINTEXT",
            .oneOf(["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]), .medium,
            does: "Selects the listener between brokers by its protocol, instead of inter.broker.listener.name.")
        add(
            "early.start.listeners", .list, nil, .any, .medium, .later,
            does: "Listeners that open before the authorizer is ready.")
        add(
            "num.network.threads", .int, "0", .atLeast(0), .high, reach: .clusterWide, .atStart, ofListeners: true,
            does: "Number of event loops that serve connections, appends and fetches. 0 means one per core.")
        add(
            "num.io.threads", .int, "8", .atLeast(1), .high, reach: .clusterWide, .later,
            does: "Number of Kafka's request handler threads. See num.network.threads.")
        add(
            "queued.max.requests", .int, "500", .atLeast(1), .high, .later,
            does: """
                Length of Kafka's request queue. Needletail handles requests as it reads them, and stops \
                reading from a client that does not read its responses.
                """)
        add(
            "queued.max.request.bytes", .long, "268435456", .atLeast(-1),
            does: """
                Memory for requests across all connections. At the limit, requests over 64 KiB wait unread. \
                -1 or 0 means no limit.
                """)
        add(
            "socket.request.max.bytes", .int, "104857600", .atLeast(1), .high,
            does: "Maximum request size. A larger request closes its connection.")
        add(
            "telemetry.max.bytes", .int, "1048576", .atLeast(1),
            does: "Maximum size of a client's telemetry push, both compressed and decompressed.")
        add(
            "telemetry.max.series", .int, "50000", .atLeast(0),
            does: "Maximum number of series that this broker exports from clients' telemetry.")
        add(
            "socket.send.buffer.bytes", .int, "-1", .atLeast(-1), .high,
            does: "SO_SNDBUF of connections. -1 lets the kernel tune it.")
        add(
            "socket.receive.buffer.bytes", .int, "-1", .atLeast(-1), .high,
            does: "SO_RCVBUF of connections. -1 lets the kernel tune it.")
        add(
            "socket.listen.backlog.size", .int, "2147483647", .atLeast(1),
            does: "Length of the accept queue, capped by net.core.somaxconn. A short queue delays bursts of connections.")
        add(
            "max.connections", .int, "2147483647", .atLeast(0), reach: .clusterWide, ofListeners: true,
            does: "Maximum number of Kafka and ZooKeeper protocol connections. The file descriptor limit also caps it.")
        add(
            "max.connections.per.ip", .int, "2147483647", .atLeast(0), reach: .clusterWide,
            does: "Maximum number of Kafka protocol connections from one IP address.")
        add(
            "max.connections.per.ip.overrides", .string, "", .any, reach: .clusterWide,
            does: "Exceptions to max.connections.per.ip, as a list of ip:count. Host names are not resolved.")
        add(
            "max.connection.creation.rate", .int, "2147483647", .atLeast(0), reach: .clusterWide, ofListeners: true,
            does: "Maximum number of new connections per second. Further ones wait in the accept queue.")
        add(
            "connections.max.idle.ms", .long, "600000", .any,
            does: "Close a connection that has been idle this long. A negative value means one year, the maximum.")
        add(
            "connection.failed.authentication.delay.ms", .int, "100", .atLeast(0), .low,
            does: "Delay before closing a connection that failed to authenticate.")
        add(
            "fetch.max.bytes", .int, "57671680", .atLeast(1024),
            does: "Limit on the record bytes in one Fetch response. A larger first batch is still returned.")
        add(
            "max.incremental.fetch.session.cache.slots", .int, "1000", .atLeast(0),
            does: "Number of cached fetch sessions (KIP-227) for all event loops together.")
        add(
            "max.request.partition.size.limit", .int, "2000", .atLeast(1),
            does: "Maximum number of partitions in one DescribeTopicPartitions response.")
    }

    @_optimize(none)
    mutating func addBrokerQuotas() {
        addLines(
            .now,
            [
                .init(
                    .int, "controller.quota.window.num", "11", .atLeast(1),
                    "Number of windows' worth of controller_mutation_rate that a client may use at once."),
                .init(
                    .int, "controller.quota.window.size.seconds", "1", .atLeast(1),
                    "Length of a window for controller_mutation_rate."),
                .init(
                    .int, "quota.window.num", "11", .atLeast(1),
                    "A client may use one window less than this of its byte rate and request quotas at once."),
                .init(.int, "quota.window.size.seconds", "1", .atLeast(1), "Length of a window for byte rate and request quotas."),
                .init(.class, "client.quota.callback.class", nil, "Must be unset: Java classes cannot be loaded."),
                .init(
                    .string, "audit.log.file", nil,
                    "File for the audit log. By default its entries go to standard error with the other log lines. Needletail only."),
            ])
    }

    /// Of Kafka's workings, without a counterpart here yet or for good.
    @_optimize(none)
    mutating func addBrokerLater() {
        addLater([
            .init(.long, "server.max.startup.time.ms", "9223372036854775807", .atLeast(0), "Time limit for broker startup."),
            .init(.int, "metrics.num.samples", "2", .atLeast(1), "Number of sample windows for Kafka's metrics."),
            .init(.long, "metrics.sample.window.ms", "30000", .atLeast(1), "Length of a sample window for Kafka's metrics."),
            .init(
                .string, "metrics.recording.level", "INFO", .oneOf(["INFO", "DEBUG", "TRACE"]),
                "Level of detail of Kafka's metrics."),
            .init(
                .list, "kafka.metrics.reporters", "",
                "Java classes that export metrics. Needletail serves metrics on http.listener."),
            .init(
                .int, "kafka.metrics.polling.interval.secs", "10", .atLeast(1),
                "Polling interval of kafka.metrics.reporters."),
            .init(.int, "controller.socket.timeout.ms", "30000", "Socket timeout between brokers and the controller."),
            .init(.long, "socket.connection.setup.timeout.ms", "10000", "Initial timeout for connecting to another broker."),
            .init(
                .long, "socket.connection.setup.timeout.max.ms", "30000",
                "Timeout for connecting to another broker after repeated failures."),
        ])
        // Where requests wait in Kafka, what is over is swept out after so many others.
        for (place, count) in [("producer", 1000), ("fetch", 1000), ("share.fetch", 1000), ("delete.records", 1)] {
            addLater([
                .init(
                    .int, "\(place).purgatory.purge.interval.requests", String(count),
                    "How often Kafka purges completed delayed requests. Needletail removes them immediately.")
            ])
        }
        add(
            "config.providers", .list, "", reach: .clusterWide, .atStart,
            does: "Names of the providers that replace ${NAME:PATH:KEY} in the configuration file.")
    }
}
