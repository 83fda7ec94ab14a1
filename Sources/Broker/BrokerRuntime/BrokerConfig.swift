package import Configuration
import CoreProperties
import HashTreeCollections
package import Metadata
package import Vocabulary

/// The static configuration as the loops use it: resolved, typed, checked.
package struct BrokerConfig: Sendable, SettingSource {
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

    package var nodeID: BrokerID
    package var rack: String?
    package var endpoints: [Endpoint] = []
    /// `process.roles=controller`: the node holds no partitions, and has no `endpoints`.
    package var isControllerOnly: Bool { !quorum.hasBrokerRole }
    /// The names in `controller.listener.names` that this node listens on.
    package var controllerListeners: [String] = []
    /// Every client listener requires SASL or a certificate.
    package var authenticatesAllClients = false
    package var allowsAnonymousControllerClients: Bool
    /// The first directory is `metadata.log.dir`, and takes no partitions.
    package var hasMetadataOnlyDirectory = false
    /// How many data loops the host runs.
    package var dataLoops = 1
    /// Bytes of one request, `socket.request.max.bytes`.
    package var socketRequestMaxBytes: Int
    package var fetchMaxBytes: Int
    package var fetchSessionSlots: Int
    /// Unless the cluster stores a value.
    package var autoCreateTopics: Bool
    /// `KAFKA_CREATE_TOPICS`.
    package var initialTopics: [NewTopic] = []
    package var requestPartitionsMax: Int
    package var requestForwarding: RequestForwarding
    /// `inter.broker.listener.name`; nil: any plaintext listener whose address differs between the brokers.
    package var interBrokerListener: String?
    /// Bytes free below which writes are refused, and below which producers are slowed.
    package var diskMinFreeBytes: Int64
    package var diskThrottleFreeBytes: Int64
    package var journalBytesMax: Int64
    /// The operator has not set that limit, so a high throughput may raise it.
    package var journalFollowsThroughput: Bool = false
    package var memoryBudget: MemoryBudget = MemoryBudget()
    package var tailBytesMax: Int
    package var tailWriteIntervalMs: Int64
    /// A smaller backlog is not worth an fsync of its own. Only the simulator, whose records are tiny, lowers this.
    package var fsyncBytesMin: Int = 32 << 10
    /// What a disk is taken to write until it has shown more.
    package var diskBytesPerSecondMin: Int = 16_000_000
    /// Nil: every request is allowed.
    package var authorizer: (any Authorizer)?
    package var security: SecuritySettings = SecuritySettings()
    package var quotas: QuotaSettings
    package var quorum: QuorumSettings
    /// Every static property by name as the operator gave it, for DescribeConfigs and the topic defaults.
    package var properties: [String: String] = [:]
    /// The cluster's values as the node knew them at its start. `properties` includes those that apply at a restart.
    /// A node that founds a cluster stores them.
    package var storedSettings: [String: String] = [:]
    package var ignoredConfigs: IgnoredConfigs
    package let catalogues: ConfigCatalogues

    /// - Parameter values: must be valid.
    package init(_ catalogues: ConfigCatalogues, _ values: some SettingSource = DefaultSettings()) {
        rack = values[NodeProperties.brokerRack]
        allowsAnonymousControllerClients = values[QuorumProperties.controllerListenerAllowAnonymous]
        socketRequestMaxBytes = values[NetworkProperties.socketRequestMaxBytes]
        fetchMaxBytes = values[NetworkProperties.fetchMaxBytes]
        fetchSessionSlots = values[NetworkProperties.fetchSessionSlots]
        autoCreateTopics = values[NodeProperties.autoCreateTopicsEnable]
        requestPartitionsMax = values[NetworkProperties.maxRequestPartitionSizeLimit]
        diskMinFreeBytes = values[LogProperties.dirMinFreeBytes]
        diskThrottleFreeBytes = values[LogProperties.dirThrottleFreeBytes]
        journalBytesMax = values[LogProperties.journalMaxBytes]
        tailBytesMax = values[LogProperties.tailMaxBytes]
        tailWriteIntervalMs = values[LogProperties.tailWriteIntervalMs]
        nodeID = BrokerID(values[NodeProperties.nodeID])
        requestForwarding = RequestForwarding(rawValue: values[NetworkProperties.requestForwarding])!
        quotas = QuotaSettings(values)
        quorum = QuorumSettings(values)
        ignoredConfigs = IgnoredConfigs(catalogues)
        self.catalogues = catalogues
    }

    /// A limit that each data loop has, lowered to fit the memory budget.
    package func scaledPerLoop(_ limit: Int) -> Int { memoryBudget.scaled(limit, copies: dataLoops) }

    /// Ignores dynamic values. `effective(in:)` has those too.
    package func text(of definition: ConfigDefinition) -> String? {
        effective(in: ClusterImage()).text(of: definition)
    }

    package func effective(in image: ClusterImage) -> EffectiveConfigs {
        EffectiveConfigs(image: image, broker: nodeID, staticProperties: properties, catalogues: catalogues)
    }

    package func autoCreatesTopics(in image: ClusterImage) -> Bool {
        image.config(.brokerDefault)[NodeProperties.autoCreateTopicsEnable.name].flatMap(Bool.init(configText:)) ?? autoCreateTopics
    }

    /// The cluster's values that apply at a restart, unless the node has started with them.
    package func newerSettings(in image: ClusterImage) -> [String: String]? {
        let stored: [String: String] = catalogues.broker.restartSettings(in: image.config(.brokerDefault))
        return stored == catalogues.broker.restartSettings(in: storedSettings) ? nil : stored
    }

    /// `replica.selector.class` names Kafka's selector by racks.
    package var sendsConsumersToTheirRack: Bool {
        properties["replica.selector.class"]?.hasSuffix("RackAwareReplicaSelector") == true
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
