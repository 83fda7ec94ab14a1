import Testing
import Vocabulary

struct ExactTextTests {
    @Test func `every operation agrees with the same operation on bytes`() {
        let pieces = ["", "/", "K", "\u{212A}", "\u{E9}", "e", "\u{301}", "\u{600}", "longer than 15 bytes"]
        let names = pieces.flatMap { first in pieces.map { first + $0 } }
        #expect(Set(names.map(\.exact)).count == Set(names.map { Array($0.utf8) }).count)
        for name in names {
            let bytes = Array(name.utf8)
            let parts: [[UInt8]] = bytes.split(separator: 0x2F).map { Array($0) }
            #expect(name.exact.split(separator: "/").map { Array($0.utf8) } == parts)
            for other in names {
                let found = [
                    name.exact == other.exact, name.exact < other.exact, name.exact.hasPrefix(other),
                    name.exact.hasSuffix(other),
                ]
                let expected = [
                    bytes.elementsEqual(other.utf8), bytes.lexicographicallyPrecedes(other.utf8),
                    bytes.starts(with: other.utf8), bytes.suffix(other.utf8.count).elementsEqual(other.utf8),
                ]
                #expect(found == expected)
            }
        }
    }

    @Test func `topic partitions compare by bytes`() {
        #expect(TopicPartition(topic: "K", partition: 0) != TopicPartition(topic: "\u{212A}", partition: 0))
    }
}
