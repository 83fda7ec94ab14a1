import Client
import ClientSessions

extension Consumer {
    /// How a group divides its partitions.
    public struct GroupProtocol: Hashable, Sendable {
        fileprivate let isClassic: Bool

        /// The broker moves only the partitions that must move (KIP-848). Needs Needletail or Kafka 4.0.
        public static let consumer: GroupProtocol = GroupProtocol(isClassic: false)
        /// The members use the range assignor.
        public static let classic: GroupProtocol = GroupProtocol(isClassic: true)
    }

    /// Where reading starts, and how offsets are committed.
    public struct Options: Sendable {
        /// For partitions without a committed offset. One that is added while the consumer runs starts at its oldest record.
        /// With `latest` and manual commits, each new owner starts at the end again until the first commit.
        public var start: Position = .earliest
        /// Hides the records of open and aborted transactions (`read_committed`).
        public var readsCommitted: Bool = true
        /// Commits the processed records every second, before a partition moves, and in ``Consumer/close()``.
        public var commitsAutomatically: Bool = true
        /// If the next offset is no longer in the log, reads throw `notFound` until a seek. With this option, the consumer
        /// warns instead, and continues at the oldest record.
        public var continuesAfterDeletedRecords: Bool = false
        /// The group's protocol.
        public var groupProtocol: GroupProtocol = .consumer
        /// A member that does not read for so long leaves its group, until it reads again.
        public var processingTimeout: Duration = .seconds(300)
        /// A member that has not reached its coordinator for so long gives up its partitions, and a classic group removes
        /// it. With the default protocol, keep it at or below the group's `consumer.session.timeout.ms`.
        public var sessionTimeout: Duration = .seconds(45)
        /// Limits one response of a broker, before decompression. A larger batch still arrives, alone.
        public var fetchBytes: Int = 8 << 20
        /// The same for each partition in the response.
        public var partitionFetchBytes: Int = 1 << 20
        /// Fetching pauses at about twice this many unread bytes, and ``Consumer/poll(maximumCount:timeout:)`` returns
        /// about this many at most.
        public var bufferBytes: Int = 4 << 20
        /// One batch at a time is decompressed. At a larger one, reads throw `refused`.
        public var decompressedBatchBytes: Int = 1 << 30
        /// Runs in the reading task, between records. If it throws, so does the read, and the next read repeats the
        /// event. ``Consumer/close()`` does not call it.
        public var onRebalance: (@Sendable (Consumer, Rebalance) async throws -> Void)?

        /// Creates the defaults.
        public init() {}

        func settings(topics: [String], group name: String?) throws -> ConsumerSettings {
            try require(
                [fetchBytes, partitionFetchBytes, bufferBytes, decompressedBatchBytes].allSatisfy(
                    (1...1 << 30).contains),
                "a consumer's byte limits must be from 1 to 1 GiB")
            var settings = ConsumerSettings(topics: topics)
            (settings.start, settings.continuesAfterDeletedRecords) = (
                start.start, continuesAfterDeletedRecords
            )
            (settings.reportsRebalances, settings.decompressedBytesMax) = (
                onRebalance != nil, decompressedBatchBytes
            )
            (settings.fetch.readsCommitted, settings.fetch.prefetchBytesMax) = (readsCommitted, bufferBytes)
            (settings.fetch.fetchBytesMax, settings.fetch.partitionBytesMax) = (
                Int32(fetchBytes), Int32(partitionFetchBytes)
            )
            guard let name else { return settings }
            try require(name: name, of: "a group's name")
            var group = ConsumerSettings.Group(name: name, memberID: randomID())
            (group.isClassic, group.commitsAutomatically) = (groupProtocol.isClassic, commitsAutomatically)
            group.processingTimeoutMs = try processingTimeout.milliseconds(of: "processingTimeout")
            group.sessionTimeoutMs = try sessionTimeout.milliseconds(of: "sessionTimeout", atLeast: 100)
            (settings.group, settings.firstSerial) = (group, .random(in: 0..<1 << 38))
            return settings
        }
    }

    /// A change of a consumer's partitions.
    public enum Rebalance: Hashable, Sendable {
        /// Comes before their first records, so the handler can seek.
        case assigned(Set<Partition>)
        /// They move to another member after the handler has returned, so it can still commit.
        case revoked(Set<Partition>)
        /// Another member may have them already, or their topic was re-created.
        case lost(Set<Partition>)

        init(_ event: ClientSessions.Rebalance) {
            let partitions = Set(event.places.map(Partition.init))
            self =
                switch event.kind {
                case .assigned: .assigned(partitions)
                case .revoked: .revoked(partitions)
                case .lost: .lost(partitions)
                }
        }
    }
}
