package import Client
package import Records
import Vocabulary

/// What every producer of a run does.
package struct ProducePlan {
    let topics: [String]
    let payload: PayloadKind
    package var recordSize = 1024
    package var acks: Int16 = -1
    package var isIdempotent = false
    package var batchBytes = 256 * 1024
    package var lingerMs: Int64 = 5
    package var inFlightMax = 5
    package var codec = Codec.none
    package var keys = 0
    package var stampsTimes = false
    /// Of one producer; nil: as many as possible.
    package var recordsPerSecond: Double?

    package init(topics: [String], payload: PayloadKind) {
        self.topics = topics
        self.payload = payload
    }

    var keyBytes: Int { keys > 0 ? Self.keyDigits : 0 }
    /// Keys and values: what rates and results count.
    package var bytesPerRecord: Int { recordSize + keyBytes }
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

    /// The producers share their payloads and keys, which are slow to generate.
    @_optimize(none)
    package func producers(_ count: Int, likeClient: Bool, cluster: Cluster.Settings) -> [BenchClient] {
        var chance = SeededGenerator(seed: 0)
        if likeClient {
            let values = (0..<64).map { _ in payload.fill(recordSize, using: &chance) }
            return (0..<count).map {
                .producer(ClientLoad(self, index: $0, values: values, cluster: cluster))
            }
        }
        let templates = (0..<(keys > 0 ? 2 : 4)).map { _ in BatchTemplate(self, using: &chance) }
        let table = PartitionKeys(keyCount: keys)
        return (0..<count).map {
            .producer(ProduceLoad(self, index: $0, templates: templates, keys: table, cluster: cluster))
        }
    }
}
