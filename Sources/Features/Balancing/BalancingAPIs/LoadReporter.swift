import Balancing
import BrokerRuntime
import CommitLog
import Configuration
import HashTreeCollections
import Messages
import Metadata
import Partitions
import Replicas
import Requests
import Vocabulary

/// Measures this broker's free space, and its replicas' sizes and write rates.
final class LoadReporter: LoopService {
    private let loop: ControlEnvironment
    private let inventory: LogDirectoryInventory
    private var writes: WriteRates
    private var sampledVisits: UInt64 = 0

    init(loop: ControlEnvironment, inventory: LogDirectoryInventory) {
        (self.loop, self.inventory) = (loop, inventory)
        // Over five minutes, so that a burst changes no leader.
        writes = WriteRates(intervalMs: 30_000, samplesMax: 10, now: loop.now)
    }

    /// Needs no timer, because the loop's maintenance wakes it often enough.
    func advance() {
        guard loop.now >= writes.nextSample else { return }
        // Maintenance visits every log that has changed.
        let visits: UInt64 = loop.schedule.visits
        if exchange(&sampledVisits, with: visits) == visits, writes.skipSample(at: loop.now) { return }
        // A replica that is catching up grows faster than producers write.
        let inSync = loop.schedule.partitions(where: {
            $0.reader?.isClosed == false && loop.image.partitions[$0.key]?.isr.contains(loop.nodeID) == true
        })
        writes.sample(inSync, at: loop.now)
    }

    var report: DescribeLoadResponse {
        var report = DescribeLoadResponse(limits: { loop.configs[$0] })
        report.directories = inventory.describe(nil).filter { !$0.isOffline }.map {
            .init(
                path: $0.path, usableBytes: $0.usableBytes, isCordoned: $0.isCordoned,
                topics: $0.topics.map(load))
        }
        return report
    }

    private func load(of topic: String, _ replicas: [LogDirectoryInventory.Replica])
        -> DescribeLoadResponse.TopicLoad
    {
        let id = loop.image.topic(named: topic)?.id ?? .zero
        return .init(
            name: topic,
            partitions: replicas.map {
                .init(
                    index: $0.index, bytes: $0.bytes, isTiered: $0.remote?.bytes ?? 0 > 0,
                    bytesPerSecond: writes[TopicIDPartition(topic: id, partition: $0.index)])
            })
    }
}

/// DescribeLoad (9011): a load report, for the broker that is planning.
struct DescribeLoadHandler: AnyBrokerHandler {
    let nodeID: BrokerID
    let reporter: LoadReporter

    static func accesses(of request: DescribeLoadRequest, version: Int16) -> [Access] { [.clusterAction] }

    func handle(_ request: DescribeLoadRequest, _ reply: Reply<DescribeLoadResponse>) {
        if request.brokerId == nodeID.value {
            reply.send(reporter.report)
        } else {
            reply.fail(.brokerNotAvailable)
        }
    }
}

extension DescribeLoadResponse: ErrorCodeResponse {}
