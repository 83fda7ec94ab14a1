import BrokerRuntime
import Messages
import Records
import SchemaRegistry
import Vocabulary

/// Applies batches of `_schemas` to a state, in the pool.
final class SchemaReplay: Work, @unchecked Sendable {
    private(set) var state: RegistryState = RegistryState()
    private(set) var position: ReadSchemaLogRequest = ReadSchemaLogRequest()
    private(set) var ignoredCount: Int = 0
    /// The state is then incomplete.
    private(set) var problem: String?
    private var ignored: (offset: Int64, reason: String)?
    private var batches: [UInt8] = []

    init(topicID: TopicID = .zero) { position.topicId = topicID }

    func add(_ response: ReadSchemaLogResponse, leaderEpoch: Int32) {
        (position.offset, position.lastEpoch) = (response.nextOffset, response.lastEpoch)
        (position.removalGeneration, position.leaderEpoch, batches) = (
            response.removalGeneration, leaderEpoch, response.batches
        )
    }

    /// The first record without effect since the last call.
    func takeIgnored() -> (offset: Int64, reason: String)? { ignored.take() }

    func step() -> Bool {
        let (bytes, scratch) = (exchange(&batches, with: []), CodecScratch())
        var at = 0
        do throws(RecordError) {
            while at < bytes.count {
                let header = try BatchHeader(bytes.span.bytes, at: at)
                defer { at += header.sizeInBytes }
                if header.isControl || header.recordCount == 0 { continue }
                try withPayload(
                    of: bytes.span.bytes.extracting(at...), header: header, limit: 256 << 20, scratch: scratch
                ) { payload throws(RecordError) in
                    try forEachRecord(in: payload, count: header.recordCount) {
                        apply($0, in: payload, header)
                    }
                }
            }
        } catch {
            problem = "\(TopicName.schemas) has an unreadable batch (\(error))"
        }
        return false
    }

    private func apply(_ view: RecordView, in payload: RawSpan, _ header: BatchHeader) {
        let record = payload.withUnsafeBytes { bytes in
            func copy(_ range: Range<Int>) -> [UInt8] {
                Array(UnsafeRawBufferPointer(rebasing: bytes[range]))
            }
            return RegistryRecord(key: view.key.map(copy) ?? [], value: view.value.map(copy))
        }
        do { try state.replay(record, timestamp: header.timestamp(of: view)) } catch {
            (ignoredCount, ignored) = (ignoredCount + 1, ignored ?? (header.offset(of: view), error.reason))
        }
    }
}
