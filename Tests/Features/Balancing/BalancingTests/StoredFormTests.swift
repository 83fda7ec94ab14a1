import Metadata
import Testing
import Vocabulary

/// Stored clusters and older controllers depend on these bytes.
struct StoredFormTests {
    private let directory = UUID128(high: 7, low: 9)
    private let directoryBytes: [UInt8] = [0, 0, 0, 0, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0, 9]
    private var intent = BalanceIntent(.replicationFactor(topic: "t", 2), bytesPerSecond: 1000, parallel: 20)
    private let intentBytes: [UInt8] = [3, 0, 0, 0, 2, 1, 116, 1, 208, 15, 40, 3, 2, 4, 6, 8, 1, 1, 120]
    private var move = ReplicaMove(
        TopicPartition(topic: "t", partition: 5), from: [1], to: [2], bytes: 6, goal: .diskCapacity)
    private let moveBytes: [UInt8] = [
        1, 116, 0, 0, 0, 5,  // partition
        1, 0, 0, 0, 1, 1, 0, 0, 0, 2, 12, 2,  // from, to, bytes, goal
        1, 0, 0, 0, 2, 1, 100, 14, 1,  // directories, write rate, redirects
        2, 0, 0, 0, 1, 0,  // task
    ]

    init() {
        (intent.phase, intent.obstacles) = (.failed, ["x"])
        (intent.movedPartitions, intent.totalPartitions, intent.movedBytes, intent.totalBytes) = (1, 2, 3, 4)
        (move.directories, move.bytesPerSecond, move.redirects, move.task) = ([2: "d"], 7, true, .drain(1))
    }

    @Test func `the balancer's records keep their bytes`() throws {
        let state = BalancerState().record {
            ($0.intents, $0.moves, $0.retired) = ([intent], [move], [4: [directory]])
        }
        let cases: [(MetadataRecord, [[UInt8]])] = [
            (state, [[32, 0, 2, 1], intentBytes, [1], moveBytes, [1, 0, 0, 0, 4, 1], directoryBytes]),
            (.storageEpochRemoved(directory: directory), [[33, 0], directoryBytes]),
        ]
        for (record, parts) in cases {
            let bytes = Array(parts.joined())
            #expect(record.encode() == bytes)
            #expect(try MetadataRecord(decoding: bytes) == record)
        }
    }

    @Test func `the nodes' records and commands keep their bytes`() throws {
        let offer = VoterOffer(host: "h", port: 258)
        let records: [(NodeRecord, [UInt8])] = [
            (.marked(4, NodeMark(.maintenance, since: 1, until: 2)), [1, 0, 0, 0, 4, 1, 0, 2, 4]),
            (.marked(4, NodeMark(.returning, since: 1, until: 2)), [1, 0, 0, 0, 4, 1, 1, 2, 4]),
            (.marked(4, NodeMark(.lost, since: 1)), [1, 0, 0, 0, 4, 1, 2, 2, 1]),
            (.marked(4, NodeMark(.retired, since: 1)), [1, 0, 0, 0, 4, 1, 3, 2, 1]),
            (.marked(4, nil), [1, 0, 0, 0, 4, 0]),
            (.offered(4, offer), [2, 0, 0, 0, 4, 1, 104, 1, 2]),
            (.votersWanted(3), [3, 6]),
            (
                .acted(AutomaticAction("c", node: 4, partitions: 2, reason: "r", at: 3)),
                [4, 1, 99, 0, 0, 0, 4, 4, 1, 114, 6]
            ),
        ]
        for (record, bytes) in records {
            #expect(MetadataRecord.nodes(record).encode() == [34, 0] + bytes)
            #expect(try MetadataRecord(decoding: [34, 0] + bytes) == .nodes(record))
        }
        let commands: [(NodeCommand, [UInt8])] = [
            (.startMaintenance(4, durationMs: 3, others: [2]), [28, 0, 1, 0, 0, 0, 4, 6, 1, 1, 0, 0, 0, 2]),
            (.endMaintenance(4), [28, 0, 2, 0, 0, 0, 4]),
            (.offerVote(4, epoch: 5, offer), [28, 0, 3, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 5, 1, 104, 1, 2]),
        ]
        for (command, bytes) in commands {
            #expect(MetadataCommand.nodes(command).encode() == bytes)
            #expect(try MetadataCommand(decoding: bytes).encode() == bytes)
        }
    }

    @Test func `the balancer's commands keep their bytes`() throws {
        var step = BalancerStep(BalancerState())
        (step.started, step.finished) = ([move, move], [move])
        let cases: [(BalancerCommand, [[UInt8]])] = [
            (.submit(intent), [[1], intentBytes]),
            (.cancel(.automatic), [[2, 0, 0, 0, 0, 0, 0]]),
            (.cancel(.rebalance), [[2, 1, 0, 0, 0, 0, 0]]),
            (.step(step), [[3, 0, 0, 0, 0, 2], moveBytes, moveBytes, [1], moveBytes, [0]]),
            (.forget(4), [[4, 0, 0, 0, 4]]),
        ]
        for (command, parts) in cases {
            let bytes: [UInt8] = [26, 0] + parts.joined()
            #expect(MetadataCommand.balancer(command).encode() == bytes)
            #expect(try MetadataCommand(decoding: bytes).encode() == bytes)
        }
    }
}
