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
    private static let samplesPerSave: Int = 20

    private let loop: ControlEnvironment
    private let inventory: LogDirectoryInventory
    private var writes: WriteRates
    private var histories: [TopicIDPartition: LoadHistory] = [:]
    private let file: ProgressFile
    private var sampleCount: Int = 0
    private var recordedAt: Instant
    private var sampledVisits: UInt64 = 0

    init(loop: ControlEnvironment, inventory: LogDirectoryInventory) {
        (self.loop, self.inventory, file) = (loop, inventory, ProgressFile("load-history", loop: loop))
        (writes, recordedAt) = (WriteRates(intervalMs: 0, samplesMax: 10, now: loop.now), loop.now)
    }

    /// Needs no timer, because the loop's maintenance wakes it often enough.
    func advance() {
        guard loop.now >= writes.nextSample else { return }
        file.load { [unowned self] in try readHistories(&$0) }
        writes.intervalMs = min(max(500, Int64(loop.configs[BalancerProperties.intervalMs]) / 2), 30_000)
        // Maintenance visits every log that has changed.
        let visits: UInt64 = loop.schedule.visits
        if exchange(&sampledVisits, with: visits) == visits, writes.skipSample(at: loop.now) { return }
        // A replica that is catching up grows faster than producers write.
        let inSync = loop.schedule.partitions(where: {
            $0.reader?.isClosed == false && loop.image.partitions[$0.key]?.isr.contains(loop.nodeID) == true
        })
        let elapsedMs = loop.now.milliseconds(since: exchange(&recordedAt, with: loop.now))
        var (unseen, updated) = (exchange(&histories, with: [:]), [TopicIDPartition: LoadHistory]())
        let samples = Dictionary(inSync.map { ($0.key, sample(of: $0)) }) { $1 }
        writes.sample(inSync, at: loop.now) { partition, written in
            var history = unseen.removeValue(forKey: partition.key) ?? LoadHistory()
            history.add(samples[partition.key] ?? .init(bytes: 0), written: written, afterMs: elapsedMs)
            updated[partition.key] = history
        }
        // A closed log is idle, and may be written again tonight. One that is out of sync cannot tell.
        for (key, var history) in unseen where history.meanBytesPerSecond > 0 {
            guard let partition = loop.schedule.partition(key) else { continue }
            if partition.reader?.isClosed == true {
                history.add(sample(of: partition), written: 0, afterMs: elapsedMs)
            }
            updated[key] = history
        }
        (histories, sampleCount) = (updated, sampleCount + 1)
        if sampleCount.isMultiple(of: Self.samplesPerSave) { file.save(writeHistories) }
    }

    private func writeHistories(_ output: inout FieldWriter) {
        output.put(histories.filter { $0.value.meanBytesPerSecond > 0 }.sorted { $0.key < $1.key }) {
            output, entry in
            output.put(entry.key.topic)
            output.put(zigzag: entry.key.partition)
            entry.value.write(to: &output)
        }
    }

    private func readHistories(_ input: inout FieldReader) throws(FieldError) {
        for _ in 0..<(try input.count(itemBytesMin: 26)) {
            let key = try TopicIDPartition(topic: input.uuid(), partition: input.zigzag32())
            histories[key] = try LoadHistory(&input)
        }
    }

    private func sample(of partition: Partition) -> LoadHistory.Sample {
        var sample = LoadHistory.Sample(bytes: partition.reader?.byteCount ?? 0)
        sample.segmentBytes = partition.reader?.largestInactiveSegmentBytes ?? 0
        if let config = loop.broker.topology.current().topic(id: partition.topicID)?.config.log.local,
            config.cleanupDelete
        {
            sample.retention = (config.retentionBytes, config.retentionMs)
        }
        return sample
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
            partitions: replicas.map { replica in
                let key = TopicIDPartition(topic: id, partition: replica.index)
                let history = histories[key] ?? LoadHistory()
                return .init(
                    index: replica.index, bytes: replica.bytes, isTiered: replica.remote?.bytes ?? 0 > 0,
                    bytesPerSecond: writes[key],
                    peakBytes: loop.schedule.partition(key).map { history.peakBytes(now: sample(of: $0)) }
                        ?? 0,
                    meanBytesPerSecond: history.meanBytesPerSecond,
                    observedSeconds: Int32(history.observedMs / 1000))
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
