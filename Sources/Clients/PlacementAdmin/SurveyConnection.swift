package import Admin
package import Client
package import Messages
package import Vocabulary
package import Wire

/// A connection that also reaches fenced brokers, and can report on a cluster without a quorum.
package protocol SurveyConnection: MetadataConnection {
    /// It uses controller listeners (KIP-919), which describe neither brokers nor topics.
    var usesControllers: Bool { get }

    /// Lets calls reach brokers that Metadata omits because they are fenced.
    func addUnlisted(_ brokers: [DescribeClusterResponse.DescribeClusterBroker])
    /// Sends the calls for any broker to this one.
    func prefer(_ id: BrokerID)
    /// A short wait before a retry.
    func pause() throws
    /// Sends a request to several brokers at once. One that does not respond in time yields `.timedOut`.
    func callEach<Request: RequestMessage>(_ request: Request, to targets: [Cluster.Target], withinMs: Int64)
        throws -> [Result<Request.Response, ClientError>]
}

extension SurveyConnection {
    /// All registered brokers, or on a controller listener the voters.
    package func describeNodes() throws -> DescribeClusterResponse {
        var request = AdminRequests.describeCluster(includeFenced: !usesControllers)
        if usesControllers { request.endpointType = 2 }
        return try call(request, to: .any)
    }

    /// Retries across an election. Nil when no leader responds in time.
    package func describeQuorum(withinMs: Int64) throws -> (
        partition: DescribeQuorumResponse.PartitionData, nodes: [DescribeQuorumResponse.Node]
    )? {
        if view.brokers.isEmpty { try refresh(topics: []) }
        let limit = currentTime.adding(milliseconds: withinMs)
        while currentTime < limit {
            let leftMs = limit.milliseconds(since: currentTime)
            let result = try callEach(AdminRequests.describeQuorum(), to: [.any], withinMs: leftMs)[0]
            if case .failure(.timedOut) = result { break }
            if case .failure(let error) = result, error.isRetriable {
                try prepareRetry()
                continue
            }
            let response = try result.get()
            if ErrorCode.of(response.errorCode).isRetriable {
                try pause()
                continue
            }
            try ClientError.check(response.errorCode, response.errorMessage)
            guard let partition = response.topics.first?.partitions.first else {
                throw ClientError.malformed("the DescribeQuorum response contains no partition")
            }
            try ClientError.check(partition.errorCode, partition.errorMessage)
            return (partition, response.nodes)
        }
        return nil
    }

    /// The partitions whose only replica cannot use its log. Metadata still names that replica as the leader.
    /// - Parameter unreachable: brokers to skip.
    package func offlineSoleReplicas(of topics: [String], unreachable: Set<Int32> = []) throws -> Set<
        TopicPartition
    > {
        let view = view
        let sole = topics.flatMap(view.partitions(of:)).filter { place in
            let leader = leader(of: place).value
            return view[place]?.replicas == [leader] && !unreachable.contains(leader)
        }
        let results = try OffsetOperations(self).list(sole, at: ListOffsetsRequest.earliest, withinMs: 1500)
        return Set(results.filter { $1.map(\.offset) == .failure(.broker(.kafkaStorageError, nil)) }.keys)
    }
}
