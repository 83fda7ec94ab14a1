import BrokerCore
package import BrokerRuntime
package import Configuration

/// The ZooKeeper protocol. Its server runs in `QuorumLoop`, beside the state that it reads.
package struct ZnodesFeature: Feature {
    package static var properties: [ConfigDefinition] { ZnodeProperties.all }

    package init(broker: Broker) {}
}
