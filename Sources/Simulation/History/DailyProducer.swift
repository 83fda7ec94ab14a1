import Messages
import Records
import Vocabulary

/// Writes single records with acks=1. Each topic's traffic peaks at another time of day, and one partition at a time
/// has a burst.
final class DailyProducer: ClientDriver {
    let pauseMs: Int = 25
    private(set) var acknowledgedCount: Int = 0
    private unowned let cluster: Cluster
    private let partitions: [TopicPartition]
    private let batchBytes: Int
    private var offsets: [TopicPartition: Set<Int64>] = [:]
    private var lossIsPermittedUntil: Instant = Instant(nanoseconds: 0)
    private var turn: Int = 0

    private var world: World { cluster.world }

    init(_ partitions: [TopicPartition], batchBytes: Int, cluster: Cluster) {
        (self.partitions, self.batchBytes, self.cluster) = (partitions, batchBytes, cluster)
    }

    /// A crash may take the records that only the leader had.
    func brokerCrashed() { (offsets, lossIsPermittedUntil) = ([:], world.now.adding(milliseconds: 1000)) }

    func act(as client: KafkaClient) {
        turn += 1
        // Several in a row, so that the followers are behind when a leader changes.
        let index: Int = turn / 3 % partitions.count
        let target = partitions[index]
        guard let leader = cluster.presumedLeader(of: target.topic, partition: target.partition),
            cluster.node(leader.number).isUp, client.isConnected(to: leader)
        else { return }
        var builder = BatchBuilder()
        builder.append(
            timestamp: world.wallClockMs, key: nil, value: [UInt8](repeating: 7, count: size(for: index)))
        var request = ProduceRequest(
            topic: target.topic, batches: [(target.partition, builder.finish())], timeoutMs: 2000)
        request.acks = 1
        client.ask(request, version: 12, at: leader, patienceMs: 3000) { [self] response in
            if response.responses.first?.partitionResponses.first?.errorCode
                == ErrorCode.kafkaStorageError.rawValue
            {
                world.fail("no write fails for lack of space", "\(target) on \(leader)")
            }
            guard let result = response.responses.first?.partitionResponses.first, result.errorCode == 0
            else { return }
            acknowledgedCount += 1
            guard world.now >= lossIsPermittedUntil,
                !offsets[target, default: []].insert(result.baseOffset).inserted
            else { return }
            world.fail(
                "a planned leader change loses nothing",
                "\(target) has assigned offset \(result.baseOffset) twice")
        }
    }

    private func size(for index: Int) -> Int {
        let (nowMs, dayMs) = (world.now.nanoseconds / 1_000_000, HistoryOptions.dayMs)
        let phase: Int64 = (nowMs + Int64(index / 3) * dayMs / 4) % dayMs
        let percent = Int(50 + 200 * min(phase, dayMs - phase) / dayMs)
        let hasBurst: Bool = Int(nowMs / 2000) * 5 % partitions.count == index
        return batchBytes * percent / 100 * (hasBurst ? 3 : 1)
    }
}
