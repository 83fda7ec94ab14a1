package import Metadata
package import Vocabulary

/// The static configuration as the loops use it: resolved, typed, checked.
package struct BrokerConfig: Sendable {
    /// A listener as clients are told it.
    package struct Endpoint: Sendable, Equatable {
        package let listener: String
        package let host: String
        package let port: Int32

        package init(listener: String, host: String, port: Int32) {
            self.listener = listener
            self.host = host
            self.port = port
        }
    }

    package var nodeID: BrokerID = 1
    package var rack: String?
    package var endpoints: [Endpoint] = []
    /// `process.roles=controller`: the node holds no partitions, and has no `endpoints`.
    package var isControllerOnly: Bool { !quorum.hasBrokerRole }
    /// The names in `controller.listener.names` that this node listens on.
    package var controllerListeners: [String] = []
    /// Every client listener requires SASL or a certificate.
    package var authenticatesAllClients = false
    /// `controller.listener.allow.anonymous`
    package var allowsAnonymousControllerClients = false
    /// The first directory is `metadata.log.dir`, and takes no partitions.
    package var hasMetadataOnlyDirectory = false
    /// How many data loops the host runs.
    package var dataLoops = 1
    /// Bytes of one request, `socket.request.max.bytes`.
    package var socketRequestMaxBytes = 100 << 20
    /// `fetch.max.bytes`: the most one Fetch answers.
    package var fetchMaxBytes = 55 << 20
    /// `max.incremental.fetch.session.cache.slots`.
    package var fetchSessionSlots = 1000
    package var autoCreateTopics = true
    /// `schema.registry.listener` is set.
    package var servesSchemas = false
    /// `KAFKA_CREATE_TOPICS`.
    package var initialTopics: [NewTopic] = []
    /// `max.request.partition.size.limit`.
    package var requestPartitionsMax = 2000
    package var requestForwarding = RequestForwarding.auto
    /// `inter.broker.listener.name`; nil: any plaintext listener whose address differs between the brokers.
    package var interBrokerListener: String?
    /// Bytes free below which writes are refused, and below which producers are slowed.
    package var diskMinFreeBytes: Int64 = 1 << 30
    package var diskThrottleFreeBytes: Int64 = 2 << 30
    /// `log.journal.max.bytes`: of each log directory's; 0: none is kept.
    package var journalBytesMax: Int64 = 256 << 20
    /// `log.tail.max.bytes`.
    package var tailBytesMax: Int = 16 << 20
    /// `log.tail.write.interval.ms`.
    package var tailWriteIntervalMs: Int64 = 1000
    /// Nil: every request is allowed.
    package var authorizer: (any Authorizer)?
    package var security: SecuritySettings = SecuritySettings()
    package var quotas: QuotaSettings = QuotaSettings()
    package var quorum = QuorumSettings()
    package var zookeeper = ZooKeeperSettings()
    /// Every static property by name as the operator gave it, for DescribeConfigs and the topic defaults.
    package var properties: [String: String] = [:]
    package var ignoredConfigs: IgnoredConfigs = IgnoredConfigs()

    package init() {}

    /// `replica.selector.class` names Kafka's selector by racks.
    package var sendsConsumersToTheirRack: Bool {
        properties["replica.selector.class"]?.hasSuffix("RackAwareReplicaSelector") ?? false
    }

    /// The endpoint that clients of `listener` are told.
    package func endpoint(of listener: String) -> Endpoint? {
        endpoints.first { $0.listener == listener } ?? endpoints.first
    }
}

/// `request.forwarding`: which listeners forward requests to the partition leader or coordinator.
package enum RequestForwarding: String, Sendable {
    /// Listeners whose clients are told one address for several brokers: they cannot reach the leader by themselves.
    case auto
    case always, never
}
