import BrokerCore
import HashTreeCollections
import Messages
import Metadata
import Testing
import Vocabulary
import Wire

@testable import Assembly
@testable import BrokerRuntime
@testable import Partitions

/// Three brokers, a data loop each, that can connect to each other. Clients are told one address for all of them.
final class PeeredBrokers {
    let harnesses: [LoopHarness]
    /// Connections to these are refused.
    var down: Set<Int> = []
    /// Nothing moves between brokers.
    var isCut = false
    private(set) var dialCount = 0
    private var pipes: [(from: (Int, LoopHarness.Peer), to: (Int, LoopHarness.Peer))] = []
    private var image = ClusterImage()
    private var next: Offset = 0

    /// - Parameter hasInternal: whether brokers have a listener of their own besides the one for clients.
    init(hasInternal: Bool = true, _ change: (inout BrokerConfig) -> Void = { _ in }) {
        func endpoints(_ id: Int) -> [BrokerConfig.Endpoint] {
            let shared = BrokerConfig.Endpoint(listener: "PLAINTEXT", host: "balancer", port: 9092)
            return hasInternal ? [shared, .init(listener: "INTERNAL", host: "broker-\(id)", port: Int32(9000 + id))] : [shared]
        }
        harnesses = (1...3).map { id in
            LoopHarness { config in
                config.nodeID = BrokerID(Int32(id))
                config.endpoints = endpoints(id)
                change(&config)
            }
        }
        for (index, harness) in harnesses.enumerated() {
            let told = harness.broker.config.endpoints.map {
                BrokerEndpoint(name: $0.listener, host: $0.host, port: UInt16($0.port), securityProtocol: 0)
            }
            replay(.brokerRegistered(
                BrokerRegistration(id: BrokerID(Int32(index + 1)), epoch: 1, incarnation: .zero, endpoints: told, isFenced: false)))
        }
    }

    func replay(_ record: MetadataRecord) {
        image.replay(record, at: next)
        next = next + 1
        for harness in harnesses { harness.broker.topology.update { $0.image = image } }
    }

    /// A topic with a partition on each broker: 0 on broker 1, 1 on broker 2, 2 on broker 3.
    func addTopic(_ name: String) throws -> Topic {
        let topics = try harnesses.map { try $0.addTopic(name, partitions: 3) }
        replay(.topicCreated(topics[0].id, name: name, at: 0))
        for index in harnesses.indices {
            let leader = BrokerID(Int32(index + 1))
            var state = PartitionState(replicas: [leader], directories: [.zero], isr: [leader], leader: leader)
            state.leaderEpoch = 0
            replay(.partitionCreated(TopicIDPartition(topic: topics[0].id, partition: Int32(index)), state))
        }
        for (index, harness) in harnesses.enumerated() {
            #expect(topics[index].id == topics[0].id)
            let here = topics[index].partitions.enumerated().map { $0.offset == index ? $0.element : nil }
            harness.broker.topology.update {
                $0.insert(Topic(name: name, id: topics[0].id, config: topics[0].config, partitions: here))
            }
        }
        return topics[0]
    }

    func logEnd(_ topic: Topic, _ partition: Int) -> Offset {
        harnesses[partition].broker.topology.current().topic(id: topic.id)!.partition(Int32(partition))!.logEnd
    }

    // MARK: - Talking

    /// - Parameter broker: 0, 1 or 2.
    func connect(to broker: Int) -> LoopHarness.Peer { harnesses[broker].connect() }

    func send<Request: RequestMessage>(_ request: Request, version: Int16? = nil, to broker: Int, from peer: LoopHarness.Peer) {
        harnesses[broker].send(request, version: version, from: peer)
        settle()
    }

    func answer<Request: RequestMessage>(
        to: Request.Type, version: Int16? = nil, by broker: Int, from peer: LoopHarness.Peer
    ) throws -> Request.Response? {
        try harnesses[broker].answer(to: Request.self, version: version, from: peer)
    }

    func ask<Request: RequestMessage>(
        _ request: Request, version: Int16? = nil, to broker: Int, from peer: LoopHarness.Peer
    ) throws -> Request.Response {
        send(request, version: version, to: broker, from: peer)
        return try #require(try answer(to: Request.self, version: version, by: broker, from: peer))
    }

    func advance(milliseconds: Int64) {
        for harness in harnesses { harness.advance(milliseconds: milliseconds) }
        settle()
    }

    var connectionsBetween: Int { pipes.count }

    // MARK: - The network between them

    func settle() {
        var isBusy = true
        while isBusy {
            isBusy = false
            for (index, harness) in harnesses.enumerated() {
                for dial in harness.takeDials() {
                    isBusy = true
                    carryOut(dial, of: index)
                }
            }
            if isCut { continue }
            for pipe in pipes {
                if move(pipe.from, pipe.to) { isBusy = true }
                if move(pipe.to, pipe.from) { isBusy = true }
            }
            if dropClosed() { isBusy = true }
        }
    }

    /// Brokers probe each other after a start or a failure, for a few seconds.
    func finishProbes() { for _ in 0..<16 { advance(milliseconds: 500) } }

    private func carryOut(_ dial: Dial, of index: Int) {
        dialCount += 1
        let harness = harnesses[index]
        let target = Int(dial.port) - 9001
        #expect(dial.host == "broker-\(target + 1)")
        if down.contains(target) {
            harness.loops[0].dialFailed(dial.token, DialFailure("connection refused", isRefused: true), now: harness.now)
            return harness.settle()
        }
        guard let connection = harness.loops[0].dialed(dial.token, peer: "10.0.0.\(target)", now: harness.now) else { return }
        pipes.append(((index, harness.adopt(connection)), (target, harnesses[target].connect())))
    }

    private func move(_ from: (Int, LoopHarness.Peer), _ to: (Int, LoopHarness.Peer)) -> Bool {
        harnesses[from.0].collect(from.1)
        if from.1.received.isEmpty { return false }
        let bytes = from.1.received
        from.1.received = []
        harnesses[to.0].send(bytes, from: to.1)
        return true
    }

    /// A connection that one side closes ends for both.
    private func dropClosed() -> Bool {
        let ended = pipes.filter { $0.from.1.connection.isClosing || $0.to.1.connection.isClosing }
        pipes.removeAll { $0.from.1.connection.isClosing || $0.to.1.connection.isClosing }
        for pipe in ended {
            for (index, peer) in [pipe.from, pipe.to] {
                harnesses[index].loops[0].closed(peer.connection)
                harnesses[index].settle()
            }
        }
        return !ended.isEmpty
    }

    /// A broker's process dies: its connections end.
    func kill(_ broker: Int) {
        down.insert(broker)
        for pipe in pipes where pipe.to.0 == broker { pipe.to.1.connection.close() }
        settle()
    }
}
