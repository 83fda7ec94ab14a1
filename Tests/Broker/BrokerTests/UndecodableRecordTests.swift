import CommitLog
import CoordinatorRuntime
import Coordinators
import GroupAPIs
import Messages
import Metadata
import Records
import SimulatedDisk
import Testing
import TransactionAPIs
import Vocabulary

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions

struct UndecodableRecordTests {
    private let harness = LoopHarness()

    enum Flaw: CaseIterable {
        case unknownType, unknownVersion, unknownState, truncatedValue, missingKey, unknownControlType
    }

    private func record(_ topic: String, state: Int8 = 0) -> CoordinatorRecord {
        if topic == TopicName.transactionState {
            var value = TransactionLogValue()
            value.transactionStatus = state
            return CoordinatorRecord(TransactionLogKey.recordType, TransactionLogKey(), value, version: 1)
        }
        var value = ConsumerGroupCurrentMemberAssignmentValue()
        value.state = state
        typealias Key = ConsumerGroupCurrentMemberAssignmentKey
        return CoordinatorRecord(Key.recordType, Key(), value)
    }

    private func batch(_ topic: String, _ flaw: Flaw? = nil) -> [UInt8] {
        let record = record(topic, state: flaw == .unknownState ? 99 : 0)
        var key: [UInt8]? = record.key
        var value = record.value
        var builder = BatchBuilder()
        switch flaw {
        case .unknownType: key?[1] = 99
        case .unknownVersion: value?[1] = 99
        case .truncatedValue: value?.removeLast(3)
        case .missingKey: key = nil
        case .unknownControlType: (builder.isControl, key) = (true, [0, 0, 0, 99])
        case .unknownState, nil: break
        }
        builder.append(timestamp: harness.now.timestamp.milliseconds, key: key, value: value)
        return builder.finish()
    }

    /// Creates the topic with two partitions and appends the batches to partition 1.
    private func create(_ name: String, _ batches: [[UInt8]]) throws {
        let topic = try harness.addTopic(name, partitions: 2, config: LoopHarness.config(writeCaching: true))
        let partition = try #require(topic.partition(1))
        for var batch in batches {
            try batch.withUnsafeMutableBytes { bytes in
                var items = [AppendItem(bytes: bytes, header: try BatchHeader(bytes.bytes))]
                #expect(partition.append(&items, awaits: false, loop: LoopID(0), now: 0).failure == nil)
            }
        }
        harness.makeKnown([topic])
        harness.loops[0].deliver(CoordinatorsMoved(), now: harness.now)
    }

    private var loaded: [Int32] {
        let services = harness.loops[0].services
        return services.part(GroupCoordinator.self).runtime.loadedShards().shards.map(\.index)
            + services.part(TransactionCoordinator.self).runtime.loadedShards().shards.map(\.index)
    }

    private var reportedCorrupt: Set<Int32> {
        var partitions: Set<Int32> = []
        for case ReplicaFault.replicaCorrupt(let replica) in harness.control {
            partitions.insert(replica.id.partition)
        }
        return partitions
    }

    private var errors: [[String: String]] {
        harness.lines.filter { $0.level == .error }.map {
            Dictionary(uniqueKeysWithValues: $0.fields.map { ($0.key, $0.value) })
        }
    }

    @Test(arguments: [TopicName.consumerOffsets, TopicName.transactionState], Flaw.allCases)
    func `an undecodable record keeps only its shard unavailable`(topic: String, flaw: Flaw) throws {
        try create(topic, [batch(topic), batch(topic, flaw), batch(topic)])
        harness.advance(milliseconds: 1)
        #expect(loaded == [0])
        let error = try #require(errors.first)
        #expect([error["topic"], error["partition"], error["offset"]] == [topic, "1", "1"])
        #expect(error["remedy"]?.contains("Upgrade") == true)
        #expect(reportedCorrupt.isEmpty)
    }

    @Test func `corruption that still decodes is reported once a minute until it is repaired`() throws {
        let topic = TopicName.transactionState
        let sound = batch(topic)
        try create(topic, [sound, sound])
        // A bit of the transaction's start time.
        func flip() { harness.disk.corrupt("\(topic)-1/00000000000000000000.log", at: 2 * sound.count - 4) }
        flip()
        for _ in 0..<13 { harness.advance(milliseconds: 5000) }
        #expect(loaded == [0])
        #expect(errors.map { $0["attempts"] } == ["1", "12"])
        #expect(reportedCorrupt == [1])
        #expect(errors.allSatisfy { $0["offset"] == "1" && $0["reason"] == "batch checksum mismatch" })
        flip()
        harness.advance(milliseconds: 5000)
        #expect(loaded == [0, 1])
    }
}
