import BrokerRuntime
import Configuration
import CoreProperties
import Host
import Metadata

/// The connection limits of a node and of its Kafka and controller listeners.
struct ListenerLimits: Sendable {
    /// Of Kafka's clients; ZooKeeper's count in the total.
    let broker: ConnectionLimits
    private var listeners: [String: ConnectionLimits] = [:]
    /// Exempt from the broker's total and rate, so that clients cannot crowd out replication and the quorum.
    private var protected: Set<String>

    init(_ settings: BrokerSettings, _ budget: DescriptorBudget) {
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

    /// - Parameter property: returns the value in force under exactly that name, dynamic or from the file.
    func apply(_ property: (String) -> String?, quotas: ClientQuotas, to rates: ConnectionRates) {
        func number(_ name: String) -> Int? { property(name).flatMap { Int(ConfigDefinition.trimmed($0)) } }
        func value(_ setting: Setting<Int>) -> Int { setting.value(from: property(setting.name)) }
        func rate(_ name: String) -> Double? { number(name).flatMap { $0 < Int32.max ? Double($0) : nil } }

        var overrides: [String: Int] = [:]
        for item in ConfigDefinition.list(property("max.connections.per.ip.overrides") ?? "") {
            guard let colon = item.lastIndex(of: ":") else { continue }
            overrides[canonicalAddress(item[..<colon].filter { $0 != "[" && $0 != "]" })] = Int(
                item[item.index(after: colon)...])
        }
        broker.update(
            totalMax: value(NetworkProperties.maxConnections),
            perAddressMax: value(NetworkProperties.maxConnectionsPerIP),
            overrides: overrides)

        var limits = ConnectionRates.Limits()
        limits.broker = rate("max.connection.creation.rate")
        limits.protectedListeners = protected
        limits.quotas = quotas
        let windowSeconds = value(NodeProperties.quotaWindowSizeSeconds)
        limits.burstSeconds = Double(max(1, value(NodeProperties.quotaWindowNum) - 1)) * Double(windowSeconds)
        limits.delayMaxMs = Int64(windowSeconds) * 1000
        for (name, listener) in listeners {
            let prefix = TLSListenerSettings.prefix(of: name)
            listener.update(totalMax: number(prefix + "max.connections") ?? .max)
            limits.listeners[name] = rate(prefix + "max.connection.creation.rate")
        }
        rates.update(limits)
    }

    private static func refusal(of listener: String) -> ConnectionLimits.Refusal {
        ConnectionLimits.Refusal(property: TLSListenerSettings.prefix(of: listener) + "max.connections")
    }
}
