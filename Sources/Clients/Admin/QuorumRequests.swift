package import Messages
package import Vocabulary

/// The requests about the cluster as a whole and its quorum.
extension AdminRequests {
    package static func describeCluster(includeFenced: Bool) -> DescribeClusterRequest {
        DescribeClusterRequest(endpointType: 1, includeFencedBrokers: includeFenced)
    }

    package static func describeQuorum() -> DescribeQuorumRequest {
        let partition = DescribeQuorumRequest.PartitionData(partitionIndex: 0)
        let topic = DescribeQuorumRequest.TopicData(topicName: "__cluster_metadata", partitions: [partition])
        return DescribeQuorumRequest(topics: [topic])
    }

    package static func addVoter(
        _ id: Int32, directory: UUID128, host: String, port: UInt16, timeoutMs: Int32
    ) -> AddRaftVoterRequest {
        let listener = AddRaftVoterRequest.Listener(name: "CONTROLLER", host: host, port: port)
        return AddRaftVoterRequest(
            clusterId: nil, timeoutMs: timeoutMs, voterId: id, voterDirectoryId: directory,
            listeners: [listener])
    }

    package static func removeVoter(_ id: Int32, directory: UUID128) -> RemoveRaftVoterRequest {
        RemoveRaftVoterRequest(clusterId: nil, voterId: id, voterDirectoryId: directory)
    }
}
