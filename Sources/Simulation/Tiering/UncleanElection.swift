import Messages
import Metadata
import Vocabulary

/// Elects the replica that was away while its leader uploaded. Every recorded upload must survive.
struct UncleanElection {
    private let log: RecordLedger
    private let steps: Operator
    private let admin: BlockingClient
    private let producer: KafkaClient

    private var cluster: Cluster { steps.cluster }
    private var uploadedEnd: Int64 { cluster.remoteLog(of: log.id)?.end.value ?? 0 }

    init(of log: RecordLedger, _ steps: Operator) {
        (self.log, self.steps, admin) = (log, steps, BlockingClient(cluster: steps.cluster))
        // The plain one, since lost records would break an idempotent producer's sequence.
        let plain = ModelProducer.all(
            named: "unclean", transactional: 0, targets: [log], cluster: steps.cluster, pauseMs: 20)[0]
        producer = steps.cluster.addKafkaClient(drivenBy: plain)
    }

    func run() {
        guard let replicas = cluster.state(of: log.topicName)?.replicas.map({ cluster.node(Int($0.value)) })
        else { return }
        var (leader, absent) = (replicas[0], replicas[1])
        for node in replicas { node.mayTruncateCommitted = true }
        writeUntilUploaded()
        steps.halt(absent, by: steps.pick(Operator.Halt.allCases))
        steps.require("the ISR shrinks") { cluster.state(of: log.topicName)?.isr == [leader.id] }
        // In a second election, the winner has other records at uploaded offsets.
        if steps.pick([true, false]) {
            replace(leader, by: absent, isIsolated: false)
            swap(&leader, &absent)
        }
        replace(leader, by: absent, isIsolated: steps.pick([true, false]))
        steps.start(leader)
        writeUntilUploaded()
        producer.isQuiet = true
    }

    private func writeUntilUploaded() {
        let end = max(log.end, uploadedEnd)
        producer.isQuiet = false
        producer.wakeNow()
        steps.require("a leader uploads its records") { min(log.end, uploadedEnd) > end }
        steps.wait(upToMs: 600)
    }

    private func isolate(_ node: SimulatedNode) {
        for other in cluster.nodes where other !== node {
            cluster.network.block(NetworkPath(from: node.host, to: other.host))
            cluster.network.block(NetworkPath(from: other.host, to: node.host))
        }
    }

    /// - Parameter isIsolated: the old leader keeps running, and can still upload.
    private func replace(_ leader: SimulatedNode, by absent: SimulatedNode, isIsolated: Bool) {
        writeUntilUploaded()
        steps.world.note(.world, "UNCLEAN ELECTION of broker", absent.number)
        log.beginUncertainty()
        if isIsolated { isolate(leader) } else { steps.halt(leader, by: steps.pick([.kill, .power])) }
        producer.isQuiet = true
        steps.start(absent)
        let topic = ElectLeadersRequest.TopicPartitions(topic: log.topicName, partitions: [log.partition])
        let request = ElectLeadersRequest(electionType: 1, topicPartitions: [topic], timeoutMs: 1000)
        steps.require("an unclean election succeeds", everyMs: 200) {
            // The end of an earlier fault may have opened some of the paths.
            if isIsolated { isolate(leader) }
            _ = admin.call(request, version: 2, at: absent.host)
            return cluster.leader(of: log.id)?.node === absent && producer.isAnswered
        }
        let end = uploadedEnd
        cluster.network.unblockAll()
        steps.require("a deposed leader learns of its successor") {
            !isIsolated || cluster.state(of: log.topicName)?.isr.count == 2
        }
        log.endUncertainty(keepingBefore: end)
    }
}
