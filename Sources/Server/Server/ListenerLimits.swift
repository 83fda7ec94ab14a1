import BrokerRuntime
import Configuration
import CoreProperties
import Host
import Metadata
import Vocabulary

/// The connection limits of a node and of its Kafka and controller listeners.
struct ListenerLimits: Sendable {
    /// Of Kafka's clients; ZooKeeper's count in the total.
    let broker: ConnectionLimits
    private var listeners: [String: ConnectionLimits] = [:]
    /// Exempt from the broker's total and rate, so that clients cannot crowd out replication and the quorum.
    private var protected: Set<String>
    /// About what an idle connection takes, with its socket.
    private let bytesEach: Int
    /// Applies unless `max.connections` is set.
    private let defaultMax: Int
    /// A limit that nobody has set must not stop replication. Nil if the file descriptors leave no room.
    private let reserve: ConnectionLimits?

    init(_ settings: BrokerSettings, _ budget: DescriptorBudget) {
        bytesEach = settings.tls.isEmpty ? 8 << 10 : 32 << 10
        defaultMax = settings.broker.memoryBudget[.connections] / bytesEach
        let reserved: Int = min(256, budget.connectionsCeiling - defaultMax)
        reserve = reserved > 0 ? ConnectionLimits(totalMax: reserved) : nil
        broker = ConnectionLimits(
            totalMax: settings.connectionsMax, perAddressMax: settings.connectionsPerAddressMax,
            overrides: settings.connectionsPerAddressOverrides, ceiling: budget.connectionsCeiling)
        protected = Set(settings.controllerListeners.map(\.name))
        // As in Kafka: protecting the only listener would disable the limits.
        if settings.listeners.count > 1, let name = settings.interBrokerListener { protected.insert(name) }
        for name in settings.listeners.map(\.name) {
            listeners[name] = ConnectionLimits(
                totalRefusal: Self.refusal(of: name), within: broker,
                share: protected.contains(name) ? .protected : .all)
        }
        let replicas = ConnectionLimits(
            totalMax: budget.controllerConnections, totalRefusal: .init(property: "controller.listener.names")
        )
        for name in settings.controllerListeners.map(\.name) {
            listeners[name] = ConnectionLimits(totalRefusal: Self.refusal(of: name), within: replicas)
        }
    }

    subscript(listener: String) -> ConnectionLimits? { listeners[listener] }

    func report(to monitor: MemoryMonitor) {
        let remedy: String =
            "Its log names the limit in 'Refused connections'. Close idle clients, or raise that limit. "
            + "Unless it is set, max.connections follows from memory.budget.bytes and the file descriptor limit."
        monitor.add(.connections, ("new connections", remedy)) { [broker, bytesEach] in
            (broker.count * bytesEach, broker.countMax * bytesEach, broker.refusals)
        }
    }

    /// - Parameter property: returns the value in force under exactly that name, dynamic or from the file.
    func apply(_ property: (String) -> String?, quotas: ClientQuotas, to rates: ConnectionRates) {
        func value<Value>(_ setting: Setting<Value>, prefix: String = "") -> Value {
            setting.value(from: property(prefix + setting.name))
        }
        func rate(prefix: String = "") -> Double? {
            let rate = value(NetworkProperties.maxConnectionCreationRate, prefix: prefix)
            return rate < Int32.max ? Double(rate) : nil
        }

        var overrides: [String: Int] = [:]
        for item in ConfigDefinition.list(value(NetworkProperties.maxConnectionsPerIPOverrides)) {
            guard let colon = item.lastIndex(of: ":") else { continue }
            overrides[canonicalAddress(item[..<colon].filter { $0 != "[" && $0 != "]" })] = Int(
                item[item.index(after: colon)...])
        }
        let isDefault: Bool = property(NetworkProperties.maxConnections.name) == nil
        broker.reserve = isDefault ? reserve : nil
        broker.update(
            totalMax: isDefault
                ? defaultMax : value(NetworkProperties.maxConnections),
            perAddressMax: value(NetworkProperties.maxConnectionsPerIP),
            overrides: overrides)

        var limits = ConnectionRates.Limits()
        limits.broker = rate()
        limits.protectedListeners = protected
        limits.quotas = quotas
        let windowSeconds = value(NodeProperties.quotaWindowSizeSeconds)
        limits.burstSeconds = Double(max(1, value(NodeProperties.quotaWindowNum) - 1)) * Double(windowSeconds)
        limits.delayMaxMs = Int64(windowSeconds) * 1000
        for (name, listener) in listeners {
            let prefix = TLSListenerSettings.prefix(of: name)
            listener.update(totalMax: value(NetworkProperties.maxConnections, prefix: prefix))
            limits.listeners[name] = rate(prefix: prefix)
        }
        rates.update(limits)
    }

    private static func refusal(of listener: String) -> ConnectionLimits.Refusal {
        ConnectionLimits.Refusal(property: TLSListenerSettings.prefix(of: listener) + "max.connections")
    }
}
