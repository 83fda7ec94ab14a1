package import Client
import Records
import Vocabulary

/// What every producer of a run does.
package struct ProducePlan {
    package var topics: [String] = []
    package var payload = PayloadKind.random
    package var recordSize = 1024
    package var settings = Producer.Settings()
    package var keys = 0
    package var keyLength = ProducePlan.keyDigits
    /// Takes the keys in turn, and not at random.
    package var cyclesKeys = false
    package var stampsTimes = false
    /// Over all generators, as are the rate and the record count.
    package var producerCount = 1
    /// nil: as many as possible.
    package var recordsPerSecond: Double?
    package var recordCount: Int?
    /// Each producer writes to one topic.
    package var spreadsProducers = false

    package init() {}

    var keyBytes: Int { keys > 0 ? keyLength : 0 }
    var stampsHeader: Bool { stampsTimes && recordSize < RecordStamp.byteCount }

    func recordLimit(ofProducer index: Int) -> Int {
        recordCount.map { $0 / producerCount + (index < $0 % producerCount ? 1 : 0) } ?? .max
    }

    /// Keys and values: what rates and results count.
    package var bytesPerRecord: Int { recordSize + keyBytes }
    /// Enough values that none repeats within a compressed batch, where it would take no space.
    package var distinctValueCount: Int {
        let least = max(2, min(64, (16 << 20) / max(1, recordSize)))
        return settings.codec == .none
            ? least : max(least, min(max(settings.batchBytes, 4 << 20) / max(1, recordSize) + 1, 1 << 17))
    }
    static let keyDigits = 12

    /// `key-00000042`.
    static func key(_ number: Int) -> [UInt8] {
        if number >= 100_000_000 { return Array("key-\(number)".utf8) }
        var key = Array("key-00000000".utf8)
        setKey(number, in: &key, at: 0)
        return key
    }

    /// Replaces the eight digits of the key that begins at `start`.
    static func setKey(_ number: Int, in bytes: inout [UInt8], at start: Int) {
        var rest = number
        for back in 1...8 {
            bytes[start + keyDigits - back] = UInt8(ascii: "0") + UInt8(rest % 10)
            rest /= 10
        }
    }

    /// The producers share their batches and keys, which are slow to generate.
    @_optimize(none)
    package func prebuiltProducers(_ indexes: [Int], cluster: Cluster.Settings, meter: BenchMeter)
        -> [any ProducingLoad]
    {
        var chance = SeededGenerator(seed: 0)
        let templates = (0..<(keys > 0 ? 2 : 4)).map { _ in BatchTemplate(self, using: &chance) }
        let table = PartitionKeys(keyCount: keys)
        return indexes.map {
            ProduceLoad(self, index: $0, templates: templates, keys: table, cluster: cluster, meter: meter)
        }
    }
}
