import Admin
import BrokerRuntime
import ClientRuntime
import HashTreeCollections
import JSONValues
import Messages
import Metadata
import Server
import Vocabulary

struct TopicViews {
    let call: APICall
    private var queries: PartitionQueries { PartitionQueries(call) }
    private var traffic: TrafficEndpoints { TrafficEndpoints(call: call) }

    /// The names come from this broker's metadata, so that only one page of topics is described.
    func list() throws -> JSON {
        let (image, origin, showsInternal) = (
            call.image, call.caller.origin(), call.parameters["internal"]?.isTrue == true
        )
        var names = call.index.sortedTopicNames(in: image, includingInternal: showsInternal)
        if let authorizer = call.host.broker.config.authorizer, !authorizer.isSuperUser(origin.principal) {
            names.removeAll {
                !authorizer.allows(Access(.describe, topic: $0), for: origin, acls: image.acls)
            }
        }
        let rates = try traffic.rates()
        let page: Page<String>
        if call.text("sort") == "size" {
            try queries.requireDescribeCluster()
            let sizes = try queries.sizes(of: nil, timeoutMs: 5000).reduce(into: [String: Int64]()) {
                $0[$1.key.topic, default: 0] += $1.value.values.max() ?? 0
            }
            page = call.page(
                names, key: { "\(sortKey(Int64.max - sizes[$0, default: 0])) \($0)" }, searching: { $0 })
        } else if traffic.order != nil {
            page = call.page(names, key: { traffic.sortPrefix(rates?[$0]) + $0 }, searching: { $0 })
        } else {
            page = call.page(names, isSorted: true) { $0 }
        }
        let found = Dictionary(
            try queries.metadata(of: page.items).filter { $0.errorCode == 0 }.map { ($0.name ?? "", $0) }
        ) { first, _ in first }
        return Page(
            items: try summaries(of: page.items.compactMap { found[$0] }), navigation: page.navigation
        ).json { topic in rates.map { topic.adding(.fields(of: $0[topic["name"]?.string ?? ""])) } ?? topic }
    }

    func describe() throws -> JSON { try summaries(of: [try queries.topic()])[0] }

    func partitions() throws -> JSON {
        let topic = try queries.topic()
        let place = { (index: Int32) in TopicPartition(topic: topic.name ?? "", partition: index) }
        let rates = try traffic.rates(partitionsOf: [topic.name ?? ""])
        let page = call.page(topic.partitions) {
            traffic.sortPrefix(rates?[place($0.partitionIndex)]) + sortKey($0.partitionIndex)
        }
        let details = try details(of: page.items.map { place($0.partitionIndex) })
        return page.json { partition in
            let place = place(partition.partitionIndex)
            var head: JSON = [
                "partition": .of(partition.partitionIndex),
                "leader": partition.leaderId < 0 ? .null : .of(partition.leaderId),
                "startOffset": .of(details.starts[place]?.offset),
                "endOffset": .of(details.ends[place]?.offset), "sizeBytes": .of(details.sizes[place]),
            ]
            if let rates { head = head.adding(.fields(of: rates[place])) }
            return head.adding(
                call.unlessRestricted([
                    "leaderEpoch": .of(partition.leaderEpoch), "replicas": .of(partition.replicaNodes),
                    "isr": .of(partition.isrNodes), "offlineReplicas": .of(partition.offlineReplicas),
                    "underMinIsr": .bool(isUnderMinISR(partition, of: topic)),
                    "remoteBytes": .of(details.tiered[place]?.remoteBytes),
                    "uploadLagBytes": .of(details.tiered[place]?.uploadLagBytes),
                ]))
        }
    }

    private func isUnderMinISR(
        _ partition: MetadataResponse.MetadataResponsePartition, of topic: PartitionQueries.Topic
    ) -> Bool {
        partition.isrNodes.count < partition.replicaNodes.count
            && partition.isrNodes.count < call.minInSyncReplicas(of: topic.name ?? "")
    }

    /// `tiered` has the leader's replica of each tiered partition.
    private func details(of places: [TopicPartition]) throws -> (
        starts: PartitionQueries.Offsets, ends: PartitionQueries.Offsets, sizes: [TopicPartition: Int64],
        tiered: [TopicPartition: PartitionQueries.Replica]
    ) {
        let starts = try queries.offsets(of: places, at: PartitionQueries.earliest)
        let ends = try queries.offsets(of: places.filter { starts[$0] != nil }, at: PartitionQueries.latest)
        let image = call.image
        var sizes: [TopicPartition: Int64] = [:]
        var tiered: [TopicPartition: PartitionQueries.Replica] = [:]
        for (place, replicas) in try queries.replicas(of: places) {
            if let id = image.topicIDs[place.topic.exact],
                let leader = image.partition(id, place.partition)?.leader,
                let replica = replicas[leader], replica.remoteBytes >= 0
            {
                tiered[place] = replica
            }
            sizes[place] = tiered[place]?.partitionSize ?? replicas.values.map(\.partitionSize).max()
        }
        return (starts, ends, sizes, tiered)
    }

    private func summaries(of topics: [PartitionQueries.Topic]) throws -> [JSON] {
        let (starts, ends, sizes, tiered) = try details(of: topics.flatMap(\.places))
        let policies = try cleanupPolicies(of: topics.compactMap(\.name))
        return topics.map { topic in
            let places = topic.places
            let total = { (amount: (TopicPartition) -> Int64?) -> JSON in
                let known = places.compactMap(amount)
                return known.count == places.count ? .int(known.reduce(0, &+)) : .null
            }
            let head: JSON = [
                "name": .of(topic.name),
                "internal": .bool(topic.isInternal), "partitions": .of(places.count),
                "leaderlessPartitions": .of(topic.partitions.count { $0.leaderId < 0 }),
                "underReplicatedPartitions": .of(
                    topic.partitions.count { $0.isrNodes.count < $0.replicaNodes.count }),
                "cleanupPolicy": .of(policies[topic.name ?? ""]), "sizeBytes": total { sizes[$0] },
                "records": total { place in
                    ends[place].flatMap { end in starts[place].map { end.offset - $0.offset } }
                },
            ]
            return head.adding(
                call.unlessRestricted([
                    "id": .string(topic.topicId.description),
                    "replicationFactor": .of(topic.partitions.map(\.replicaNodes.count).min() ?? 0),
                    "underMinIsrPartitions": .of(topic.partitions.count { isUnderMinISR($0, of: topic) }),
                    "remoteBytes": total { tiered[$0]?.remoteBytes },
                    "uploadLagBytes": total { tiered[$0]?.uploadLagBytes },
                ]))
        }
    }

    private func cleanupPolicies(of names: [String]) throws -> [String: String] {
        let request = AdminRequests.describeTopicConfigs(
            names.filter { call.allows(Access(.describeConfigs, topic: $0)) }, keys: ["cleanup.policy"])
        if call.caller.isRestricted || request.resources.isEmpty { return [:] }
        return try call.kafka.call(request).results.reduce(into: [:]) {
            $0[$1.resourceName] = $1.configs.first?.value
        }
    }
}
