package import BrokerCore
package import BrokerRuntime
package import Configuration

/// The APIs for ACLs, quotas, users and delegation tokens.
package struct SecurityFeature: Feature {
    package static var properties: [ConfigDefinition] { SecurityProperties.all }

    package static var apis: [API] {
        [
            .control { DescribeAclsHandler(loop: $0.loop) },
            .control { CreateAclsHandler(loop: $0.loop, controller: $0.controller) },
            .control { DeleteAclsHandler(loop: $0.loop, controller: $0.controller) },
            .control { DescribeClientQuotasHandler(loop: $0.loop) },
            .control { AlterClientQuotasHandler(loop: $0.loop, controller: $0.controller) },
            .control { DescribeUserScramCredentialsHandler(loop: $0.loop) },
            .control { AlterUserScramCredentialsHandler(loop: $0.loop, controller: $0.controller) },
            .control { CreateDelegationTokenHandler(loop: $0.loop, controller: $0.controller) },
            .control { RenewDelegationTokenHandler(loop: $0.loop, controller: $0.controller) },
            .control { ExpireDelegationTokenHandler(loop: $0.loop, controller: $0.controller) },
            .control { DescribeDelegationTokenHandler(loop: $0.loop, controller: $0.controller) },
        ]
    }

    package init(broker: Broker) {}
}
