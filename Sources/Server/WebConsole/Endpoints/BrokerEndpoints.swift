import Admin
import BrokerRuntime
import Client
import Glibc
import HTTPServing
import HashTreeCollections
import JSONValues
import Messages
import Metadata
import PlacementAdmin
import Platform
import Server
import Vocabulary

/// Cordons and drains the broker that a request names.
struct BrokerEndpoints {
    /// A second one would take the throttle of the first for the value to restore.
    private static let throttledDrains: Slots = Slots(1, of: "throttled drain")

    let id: BrokerID
    private let call: APICall

    init(_ call: APICall) throws {
        (self.call, id) = (call, BrokerID(Int32(call.integer("broker") ?? -1)))
        // An unregistered broker can still be assigned replicas.
        guard call.image.brokers[id] != nil || call.index.summary(of: call.image).replicas[id] != nil else {
            throw APIError(.brokerIdNotRegistered, about: "broker \(id)")
        }
    }

    private var operations: MoveOperations { MoveOperations(call.admin) }

    @discardableResult
    func cordon(_ isCordoned: Bool) throws -> HTTPServer.Answer {
        try operations.cordon(id.value, isCordoned)
        return .done
    }

    func drain() throws -> JSON {
        let isDryRun = call.body["dryRun"]?.isTrue == true
        var moves = try plan()
        if !isDryRun {
            // A caller who may not reassign must not leave the broker cordoned.
            try operations.start([])
            if call.image.brokers[id]?.isFenced == false { try cordon(true) }
            // Includes the topics that were created before the cordon.
            moves = try plan()
            try start(moves)
        }
        let shown = moves.prefix(100).map { move -> JSON in
            [
                "topic": .string(move.name.topic), "partition": .of(move.name.partition),
                "replicas": .of(move.replicas.map(\.value)), "bytes": .int(move.bytes),
            ]
        }
        return [
            "partitions": .of(moves.count), "bytes": .int(moves.reduce(0) { $0 + $1.bytes }),
            "moves": .array(shown), "started": .bool(!isDryRun),
        ]
    }

    private func plan() throws -> [BalancePlan.Move] {
        let queries = PartitionQueries(call)
        try queries.requireDescribeCluster()
        let request = AdminRequests.describeLogDirs(of: nil)
        let directories = try call.kafka.callEach(request, on: queries.runningBrokers, timeoutMs: 5000)
        // Unlike a Metadata response, the image has the topics that the caller may not describe.
        let image = call.image
        let replicas = image.topicsByName.flatMap { topic in
            image.partitions(of: topic).enumerated().map { index, state in
                let place = TopicPartition(topic: topic.name, partition: Int32(index))
                return (place, state.replicas.filter { !state.removing.contains($0) })
            }
        }
        let brokers = image.brokersByID.map { ($0.id, $0.rack, $0.isFenced) }
        let plan = ClusterSurvey(brokers: brokers, replicas: replicas, directories: directories).plan(
            draining: id)
        guard let stuck = plan.stuck.first else { return plan.moves }
        throw APIError(
            409, "NO_ELIGIBLE_BROKER",
            "\(plan.stuck.count) of the partitions on broker \(id), such as \(stuck.topic)-\(stuck.partition), already have a replica on every "
                + "eligible broker. Add a broker, uncordon one, or lower the replication factor.")
    }

    private func start(_ moves: [BalancePlan.Move]) throws {
        let rate = moves.isEmpty ? nil : call.body["bytesPerSecond"]?.integer
        let throttles = rate == nil ? [] : try operations.throttles(of: Set(moves.map(\.name.topic)).sorted())
        if rate != nil { try Self.throttledDrains.take() }
        defer { if rate != nil { restoreWhenDrained(throttles) } }
        try operations.limit(throttles, toBytesPerSecond: rate ?? 0)
        for batch in moves.chunks(of: 1000) { try operations.start(batch) }
    }

    private func isDraining(_ image: ClusterImage) -> Bool {
        image.topicsByName.contains { image.partitions(of: $0).contains { $0.removing.contains(id) } }
    }

    private func restoreWhenDrained(_ throttles: [MoveOperations.Throttle]) {
        HostThread("http-drain") {
            defer { Self.throttledDrains.release() }
            while call.host.isServing(), isDraining(call.image) {
                sleep(1)
            }
            // The audit log has each refusal.
            for _ in 0..<60 {
                if (try? operations.restore(throttles)) == [] { return }
                sleep(1)
            }
        }.detach()
    }
}

struct ReassignmentList {
    let call: APICall

    func json() throws -> JSON {
        let response = try MoveOperations(call.admin).ongoing()
        let all = response.topics.flatMap { topic in
            topic.partitions.map { (TopicPartition(topic: topic.name, partition: $0.partitionIndex), $0) }
        }
        let page = call.page(all, key: { "\($0.0.topic) \(sortKey($0.0.partition))" }, searching: \.0.topic)
        let sizes = try PartitionQueries(call).sizes(of: page.items.map(\.0))
        return page.json { place, move in
            let size = sizes[place]?.values.max()
            let copied = move.addingReplicas.reduce(0) { $0 + (sizes[place]?[BrokerID($1)] ?? 0) }
            return [
                "topic": .string(place.topic), "partition": .of(place.partition),
                "replicas": .of(move.replicas), "adding": .of(move.addingReplicas),
                "removing": .of(move.removingReplicas),
                "totalBytes": .of(size.map { $0 * Int64(move.addingReplicas.count) }),
                "copiedBytes": .of(size.map { _ in copied }),
            ]
        }
    }
}
