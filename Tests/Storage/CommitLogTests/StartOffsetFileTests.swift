import Testing
import Vocabulary

@testable import CommitLog

struct StartOffsetFileTests {
    private let offsets: [TopicPartition: Offset] = [TopicPartition(topic: "t", partition: 1): 40]

    @Test func `the checksum is a row that earlier releases parse, and their files need none`() throws {
        let bytes = CheckpointText.encode(offsets, .logStartOffset)
        let row = try #require(CheckpointText.decode(bytes, fields: 3)?.first)
        #expect(row[0] == "#crc" && row[1] == "0" && UInt32(row[2]) != nil)
        #expect(CheckpointText.offsets(bytes) == offsets)
        #expect(CheckpointText.offsets(Array("0\n1\nt 1 40\n".utf8)) == offsets)
    }

    @Test func `no flipped bit changes a start offset`() {
        let intact = CheckpointText.encode(offsets, .logStartOffset)
        for bit in 0..<intact.count * 8 {
            var bytes = intact
            bytes[bit / 8] ^= 1 << (bit % 8)
            guard let found = CheckpointText.offsets(bytes) else { continue }
            #expect(found.filter { $0.key.topic == "t" } == offsets)
        }
    }
}
