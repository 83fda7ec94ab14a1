import Messages
import Vocabulary

/// A member's share session with one broker. It builds the requests, and has at most one in flight.
struct LeaderSession: Sendable {
    struct InFlight: Sendable {
        let acknowledgements: [PendingAcknowledgements.Entry]
        let recordsMax: Int
        let sentAt: Instant
    }

    private static let retryMs: Int64 = 100

    private(set) var inFlight: InFlight?
    private(set) var notBefore: Instant = Instant(nanoseconds: .min)
    private let settings: ShareClient.Settings
    private var epoch: Int32 = 0
    private var partitions: [SharePartitionID] = []

    init(_ settings: ShareClient.Settings) { self.settings = settings }

    var isOpen: Bool { epoch > 0 }

    /// - Parameter wanted: the partitions of the session from now on, sorted. They include the acknowledged ones.
    mutating func fetch(
        _ wanted: [SharePartitionID], recordsMax: Int, waitMs: Int32,
        acknowledging entries: [PendingAcknowledgements.Entry], at now: Instant
    ) -> any ClientCall {
        var request = ShareFetchRequest(
            groupId: settings.group, memberId: settings.memberID, shareSessionEpoch: epoch, maxWaitMs: waitMs,
            minBytes: 1, maxBytes: 16 << 20, maxRecords: Int32(clamping: recordsMax),
            batchSize: Int32(clamping: max(1, recordsMax)), shareAcquireMode: settings.limitsRecords ? 1 : 0)
        var named = Dictionary(grouping: entries, by: \.value.partition)
        if wanted != partitions {
            for added in Set(wanted).subtracting(partitions) where named[added] == nil { named[added] = [] }
            request.forgottenTopicsData = Self.byTopic(Set(partitions).subtracting(wanted)).map {
                id, removed in
                ShareFetchRequest.ForgottenTopic(topicId: id, partitions: removed.map(\.index))
            }
        }
        request.topics = Self.byTopic(named.keys).map { id, members in
            var topic = ShareFetchRequest.FetchTopic(topicId: id)
            topic.partitions = members.map { member in
                var partition = ShareFetchRequest.FetchPartition(partitionIndex: member.index)
                partition.acknowledgementBatches = named[member]!.map {
                    .init(
                        firstOffset: $0.value.offsets.lowerBound, lastOffset: $0.value.offsets.upperBound,
                        acknowledgeTypes: [$0.value.kind.rawValue])
                }
                return partition
            }
            return topic
        }
        partitions = wanted
        sent(entries, recordsMax: recordsMax, at: now)
        return MessageCall(request) { request, version in if version < 2 { request.shareAcquireMode = 0 } }
    }

    /// - Parameter closes: ends the session, which releases its other records.
    mutating func acknowledge(_ entries: [PendingAcknowledgements.Entry], closes: Bool, at now: Instant)
        -> any ClientCall
    {
        var request = ShareAcknowledgeRequest(
            groupId: settings.group, memberId: settings.memberID, shareSessionEpoch: closes ? -1 : epoch,
            isRenewAck: entries.contains { $0.value.kind == .renew })
        let named = Dictionary(grouping: entries, by: \.value.partition)
        request.topics = Self.byTopic(named.keys).map { id, members in
            var topic = ShareAcknowledgeRequest.AcknowledgeTopic(topicId: id)
            topic.partitions = members.map { member in
                var partition = ShareAcknowledgeRequest.AcknowledgePartition(partitionIndex: member.index)
                partition.acknowledgementBatches = named[member]!.map {
                    .init(
                        firstOffset: $0.value.offsets.lowerBound, lastOffset: $0.value.offsets.upperBound,
                        acknowledgeTypes: [$0.value.kind.rawValue])
                }
                return partition
            }
            return topic
        }
        sent(entries, recordsMax: 0, at: now)
        if closes { (epoch, partitions) = (0, []) }
        return MessageCall(request, versionMin: request.isRenewAck ? 2 : 1)
    }

    /// - Parameter error: of the whole request. The next one then opens a new session.
    mutating func complete(error: ClientError?, at now: Instant) -> InFlight? {
        if error != nil {
            (epoch, partitions) = (0, [])
            pause(at: now)
        }
        defer { inFlight = nil }
        return inFlight
    }

    mutating func pause(at now: Instant) { notBefore = now.adding(milliseconds: Self.retryMs) }

    private mutating func sent(_ entries: [PendingAcknowledgements.Entry], recordsMax: Int, at now: Instant) {
        inFlight = InFlight(acknowledgements: entries, recordsMax: recordsMax, sentAt: now)
        epoch = epoch == .max ? 1 : epoch + 1
    }

    private static func byTopic(_ partitions: some Sequence<SharePartitionID>) -> [(
        TopicID, [SharePartitionID]
    )] {
        Dictionary(grouping: partitions.sorted(), by: \.topic).sorted { $0.key < $1.key }.map {
            ($0.key, $0.value)
        }
    }
}
