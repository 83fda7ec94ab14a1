package import BrokerCore
package import BrokerRuntime

/// The APIs that change topics, configs, replicas and voters.
package struct AdminFeature: Feature {
    package static var apis: [API] {
        [
            .control { CreateTopicsHandler(loop: $0.loop, controller: $0.controller) },
            .control { DeleteTopicsHandler(loop: $0.loop, controller: $0.controller) },
            .control { CreatePartitionsHandler(loop: $0.loop, controller: $0.controller) },
            .control { DeleteRecordsHandler(deleter: $0.deleter) },
            .control { AlterConfigsHandler(loop: $0.loop, controller: $0.controller) },
            .control { IncrementalAlterConfigsHandler(loop: $0.loop, controller: $0.controller) },
            .control { DescribeLogDirsHandler(inventory: $0.inventory) },
            .control { AlterReplicaLogDirsHandler(mover: $0.mover) },
            .control { AlterPartitionReassignmentsHandler(controller: $0.controller) },
            .control { ListPartitionReassignmentsHandler(loop: $0.loop) },
            .control { ElectLeadersHandler(loop: $0.loop, controller: $0.controller) },
            .control { UnregisterBrokerHandler(loop: $0.loop, controller: $0.controller) },
            .control { UpdateFeaturesHandler(controller: $0.controller) },
            .quorum { DescribeQuorumHandler(quorum: $0) },
            .quorum { AddRaftVoterHandler(quorum: $0) },
            .quorum { RemoveRaftVoterHandler(quorum: $0) },
        ]
    }

    package init(broker: Broker) {}
}
