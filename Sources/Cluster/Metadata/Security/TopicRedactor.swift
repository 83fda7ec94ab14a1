import HashTreeCollections
import Vocabulary

/// Removes the names of the topics that a caller may not describe from reports on the whole cluster.
///
/// It works on finished messages, because those are cached for all callers, or stored in the metadata log.
package struct TopicRedactor {
    /// Not a valid topic name.
    package static let placeholder: String = "<hidden>"

    private let image: ClusterImage
    private let mayDescribe: ((String) -> Bool)?

    /// - Parameter mayDescribe: nil if the caller may describe every topic.
    package init(_ image: ClusterImage, mayDescribe: ((String) -> Bool)?) {
        (self.image, self.mayDescribe) = (image, mayDescribe)
    }

    package func isVisible(_ topic: String) -> Bool { mayDescribe?(topic) ?? true }

    package func name(_ topic: String) -> String { isVisible(topic) ? topic : Self.placeholder }

    /// Finds existing topics as words, and at the start of the names of partitions and their directories.
    package func text(_ text: String) -> String {
        if mayDescribe == nil { return text }
        var (result, rest): ([UInt8], ArraySlice<UInt8>) = ([], Array(text.utf8)[...])
        while let start = rest.firstIndex(where: Self.isInName) {
            let word: ArraySlice<UInt8> = rest[start...].prefix(while: Self.isInName)
            result += rest[..<start]
            let topic: String? = Self.possibleTopics(in: word).first { image.topicIDs[$0.exact] != nil }
            result += redacting(topic, in: word)
            rest = rest[word.endIndex...]
        }
        return String(decoding: result + rest, as: UTF8.self)
    }

    /// For a path that ends in `TOPIC-PARTITION.SUFFIX`. The topic may have been deleted.
    package func partitionDirectory(_ path: String) -> String {
        let bytes: [UInt8] = Array(path.utf8)
        let start: Int = bytes.lastIndex(of: UInt8(ascii: "/")).map { $0 + 1 } ?? 0
        let topic: String? = Self.possibleTopics(in: bytes[start...]).dropFirst().first
        return String(decoding: bytes[..<start] + redacting(topic, in: bytes[start...]), as: UTF8.self)
    }

    private func redacting(_ topic: String?, in word: ArraySlice<UInt8>) -> [UInt8] {
        guard let topic, !isVisible(topic) else { return Array(word) }
        return Array(Self.placeholder.utf8) + word.dropFirst(topic.utf8.count)
    }

    /// The word, and then each part of it before a final period or a partition number, longest first.
    private static func possibleTopics(in word: ArraySlice<UInt8>) -> [String] {
        let ends: [Int] = word.indices.reversed().filter { index in
            guard index + 1 < word.endIndex else { return word[index] == UInt8(ascii: ".") }
            return word[index] == UInt8(ascii: "-") && isDigit(word[index + 1])
        }
        return ([word.endIndex] + ends).map { String(decoding: word[..<$0], as: UTF8.self) }
    }

    private static func isDigit(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
    }

    private static func isInName(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 0x20) || isDigit(byte)
            || "._-".utf8.contains(byte)
    }
}
