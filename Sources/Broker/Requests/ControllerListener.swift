import Messages

/// What Kafka's admin clients may request on a controller listener (KIP-919).
package enum ControllerListener {
    /// The admin APIs of Kafka's controllers. Without Metadata, no client mistakes the listener for a broker's.
    package static func serves(_ apiKey: Int16) -> Bool {
        switch ApiKey(rawValue: apiKey) {
        case .apiVersions, .saslHandshake, .saslAuthenticate,
            .describeCluster, .describeQuorum, .addRaftVoter, .removeRaftVoter, .unregisterBroker,
            .updateFeatures,
            .describeConfigs, .alterConfigs, .incrementalAlterConfigs,
            .createTopics, .deleteTopics, .createPartitions,
            .alterPartitionReassignments, .listPartitionReassignments, .electLeaders,
            .describeAcls, .createAcls, .deleteAcls, .alterClientQuotas,
            .describeUserScramCredentials, .alterUserScramCredentials,
            .createDelegationToken, .renewDelegationToken, .expireDelegationToken, .describeDelegationToken:
            true
        default: false
        }
    }
}
