import Ports
import Records
import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

/// Batches that earlier releases stored and this one would not.
struct EarlierReleaseBatchTests {
    private let replica: CompactedReplica

    init() throws { replica = try CompactedReplica() }

    @Test(arguments: [false, true])
    func `empty batches with a codec are skipped at once, and then rewritten`(isStillCompacted: Bool) throws {
        for value in ["1", "2"] {
            for codec in [Codec.gzip, .snappy] {
                try replica.append(replica.batch(["x": "1"], codec: codec)) {
                    $0.recordCount = 0
                    $0.baseOffset += 3
                }
            }
            try replica.write(["a": value])
        }
        let stored = try replica.log.reader.batches(from: 0, maxBytes: 1 << 20)
        replica.log.config.cleanupCompact = isStillCompacted
        try replica.restart(at: 0, clean: true)
        try replica.log.storeRemovals()
        try replica.restart(at: 0)
        #expect(try replica.contents() == ["a=1", "a=2"])
        #expect(try replica.compact(at: 0))
        #expect(!replica.log.reader.needsRepair)
        #expect(try replica.contents() == ["a=1", "a=2"])
        // A follower makes the same change to what it receives.
        #expect(
            try replica.log.reader.batches(from: 0, maxBytes: 1 << 20)
                == stored.withUnsafeBytes(repairingEmptyBatches))
    }

    @Test(arguments: [false, true]) func `an empty batch without a marker holds no transaction open`(
        clean: Bool
    ) throws {
        for producer: Int64 in [7, 8] {
            try replica.append(emptyBatch(like: header(replica.batch(["a": "1"], transaction: producer))))
            #expect(replica.isStable)
        }
        replica.log.producerStates[7]?.currentTransactionStart = 0
        replica.log.producerStates[8]?.currentTransactionStart = 1
        try replica.write(["a": "2"])
        try replica.write(["b": "open"], transaction: 8)
        try replica.restart(at: 0, clean: clean)
        #expect(replica.log.reader.lastStableOffset(highWatermark: 4) == 3)
    }

    @Test func `retention keeps fresh records whose maxTimestamp is missing`() throws {
        (replica.log.config.cleanupDelete, replica.log.config.retentionMs) = (true, 1000)
        try replica.write(["old": "1"])
        replica.now = 5000
        try replica.append(replica.batch(["fresh": "1"])) { $0.maxTimestamp = -1 }
        #expect(try replica.log.applyRetention(now: 6000, highWatermark: 2).isEmpty)
        #expect(try replica.log.applyRetention(now: 6001, highWatermark: 2).count == 1)
    }
}
