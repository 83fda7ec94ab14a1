import AdminAPIs
import BalancingAPIs
package import BrokerCore
package import BrokerRuntime
import ClientAPIs
import ClusterAPIs
import GroupAPIs
import LinkMonitoring
import ProduceFetch
import SchemaAPIs
import SecurityAPIs
import ShareAPIs
import Tiering
import TransactionAPIs
import Znodes

extension Features {
    /// Everything that a broker does, in the order in which it starts. A feature may use the parts of those before it.
    package static let types: [any Feature.Type] = [
        ProduceFetchFeature.self,
        ClusterFeature.self,
        AdminFeature.self,
        SecurityFeature.self,
        HealthFeature.self,
        GroupsFeature.self,
        TransactionsFeature.self,
        QueuesFeature.self,
        SchemasFeature.self,
        TieringFeature.self,
        ZnodesFeature.self,
        TelemetryFeature.self,
        BalancingFeature.self,
    ]

    package init(_ broker: Broker) { self.init(Self.types, broker: broker) }
}
