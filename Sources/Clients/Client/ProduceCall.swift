package import Vocabulary
import Wire

/// A Produce request written without a message struct, so that record bytes are copied once, into the frame.
package struct ProduceCall: ClientCall {
    package struct Part: Equatable, Sendable {
        package let index: Int32
        /// One finished batch.
        package let records: [UInt8]
        /// Goes into the frame's copy of the batch, which is in the CPU's cache then.
        package let stamp: BatchPatch.Stamp?

        package init(index: Int32, records: [UInt8], stamp: BatchPatch.Stamp? = nil) {
            self.index = index
            self.records = records
            self.stamp = stamp
        }
    }
    package struct Topic: Equatable, Sendable {
        package let name: String
        package let id: TopicID
        package var parts: [Part]

        package init(name: String, id: TopicID, parts: [Part]) {
            self.name = name
            self.id = id
            self.parts = parts
        }
    }

    package let acks: Int16
    package let timeoutMs: Int32
    package let topics: [Topic]
    private let versionMax: Int16
    private let transactionalID: String?

    /// - Parameter versionMax: holds the version down, for batches or answers that are a client's of that version.
    package init(acks: Int16, timeoutMs: Int32, topics: [Topic], versionMax: Int16 = 13, transactionalID: String? = nil) {
        self.acks = acks
        self.timeoutMs = timeoutMs
        self.topics = topics
        self.versionMax = versionMax
        self.transactionalID = transactionalID
    }

    package var apiKey: Int16 { 0 }
    package var flexibleFrom: Int16 { 9 }
    /// From 13 on topics go by their ids (KIP-516), so all of them must be known.
    package var versions: ClosedRange<Int16> {
        3...max(3, min(versionMax, topics.allSatisfy { $0.id != .zero } ? 13 : 12))
    }
    package var expectsReply: Bool { acks != 0 }

    package func bodySize(version: Int16) -> Int {
        let flexible = version >= flexibleFrom
        let tags = flexible ? 1 : 0
        // Transactional id, acks, timeout, topics, tags.
        var size = (transactionalID.map { stringSize($0, flexible: flexible) } ?? (flexible ? 1 : 2)) + 2 + 4 + countSize(topics.count, flexible: flexible) + tags
        for topic in topics {
            size += version >= 13 ? 16 : stringSize(topic.name, flexible: flexible)
            size += countSize(topic.parts.count, flexible: flexible) + tags
            for part in topic.parts { size += 4 + bytesSize(part.records, flexible: flexible) + tags }
        }
        return size
    }

    package func writeBody(_ out: UnsafeMutableRawBufferPointer, _ at: inout Int, version: Int16) {
        let flexible = version >= flexibleFrom
        writeNullableString(transactionalID, out, &at, flexible: flexible)
        writeInt16(acks, out, &at)
        writeInt32(timeoutMs, out, &at)
        writeCount(topics.count, out, &at, flexible: flexible)
        for topic in topics {
            if version >= 13 {
                writeUUID(topic.id, out, &at)
            } else {
                writeString(topic.name, out, &at, flexible: flexible)
            }
            writeCount(topic.parts.count, out, &at, flexible: flexible)
            for part in topic.parts {
                writeInt32(part.index, out, &at)
                writeBytes(part.records, out, &at, flexible: flexible)
                part.stamp?.write(to: UnsafeMutableRawBufferPointer(rebasing: out[at - part.records.count..<at]))
                if flexible { writeUVarint(0, out, &at) }
            }
            if flexible { writeUVarint(0, out, &at) }
        }
        if flexible { writeUVarint(0, out, &at) }
    }
}
