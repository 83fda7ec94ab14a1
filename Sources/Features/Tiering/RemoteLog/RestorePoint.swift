import CommitLog
import Configuration
import HashTreeCollections
package import Metadata
package import Ports
package import Vocabulary

/// Everything that a new cluster needs, apart from the partitions' objects.
package struct RestorePoint: Sendable {
    /// Why a partial point lacks a partition's last records.
    package enum Delay: UInt8, Sendable {
        /// Tiering was turned on for existing records, and their upload has not finished.
        case firstUpload
        /// It had no leader, or its upload failed or took too long.
        case notReady
        /// Its transactions may include a partition that was not ready.
        case transactions
    }

    /// The configs whose defaults, if the new cluster's differ, would delete restored records.
    private static let pinnedDefaults: [String] = [
        "cleanup.policy", "retention.bytes", "retention.ms", "delete.retention.ms", "min.compaction.lag.ms",
    ]

    /// Stands in for the end of an offline partition, so that no group is ahead of its empty log.
    package static let unknownEnd: Int64 = 1 << 44

    package let clusterID: String
    /// The new cluster needs at least this `metadata.version`.
    package let metadataVersion: Int16
    package var time: Timestamp = 0
    package let defaults: [(name: String, value: String)]
    /// A metadata snapshot without brokers, tokens and passwords. Its remote logs are as the new cluster begins.
    package var records: [MetadataRecord] = []
    package var zxid: Int64 = 0
    /// Encoded `ExportPage`s.
    package var znodes: [[UInt8]] = []
    /// Empty if the point is complete.
    package var behind: [TopicIDPartition: Delay] = [:]

    /// Without logs and znodes.
    package init(_ configs: EffectiveConfigs) {
        clusterID = configs.image.clusterID ?? ""
        defaults = Self.pinnedDefaults.map { ($0, configs.topic("", $0).value ?? "") }
        metadataVersion = configs.image.metadataVersion.rawValue
        records = configs.image.snapshotRecords.compactMap { record in
            switch record {
            case .topicCreated, .producerIDsAllocated, .aclCreated, .clientQuotaSet, .scramCredentialSet,
                .remote(.source), .remote(.defaultBackup), .remote(.removals), .replicaTargetSet:
                return record
            case .configSet(let resource, let name, _):
                let isPortable =
                    resource.kind != .broker
                    || resource == .brokerDefault && configs.catalogues.broker[name]?.isSensitive == false
                return isPortable && !name.hasSuffix(".throttled.replicas") ? record : nil
            case .partitionCreated(let key, let old):
                let replicas = old.replicas.filter { !old.removing.contains($0) }
                var state = PartitionState(
                    replicas: replicas, directories: replicas.map { _ in .zero }, isr: [], leader: .none)
                state.leaderEpoch = old.leaderEpoch
                return .partitionCreated(key, state)
            default: return nil
            }
        }
    }

    package var image: ClusterImage { ClusterImage(snapshot: records, at: 0) }

    /// An application deletes its input once its output is safe, and a partial point may lack that output. This names
    /// every topic with a deletion, because the last complete point may be another history's, or predate the input.
    /// - Parameter image: this point's.
    package func purgeWarning(_ image: ClusterImage) -> String? {
        if behind.isEmpty { return nil }
        let names: [String] = image.topicsByName.filter { topic in
            !topic.isInternal && image.isTiered(topic.name)
                && (0..<topic.partitionCount).contains {
                    let key = TopicIDPartition(topic: topic.id, partition: $0)
                    guard let log = image.remote[key] else { return false }
                    return log.start > 0 && (behind[key] == nil || log.manifest != nil)
                }
        }.map(\.name)
        return
            "The point is partial, so it can lack both the input that an application has deleted and the results. "
            + (names.isEmpty ? "" : "Records of \(names.joined(separator: ", ")) were deleted before it. ")
            + "To copy a topic from the last complete point, or from another in 'cluster restore --list', run 'topic restore --at' before --original-is-gone."
    }

    package func encode() -> [UInt8] {
        ChecksummedFile.encode { out in
            out.put(clusterID)
            out.put(zigzag: time.milliseconds)
            out.put(metadataVersion)
            out.put(defaults) { out, entry in for text in [entry.name, entry.value] { out.put(text) } }
            records.encode(to: &out)
            out.put(zigzag: zxid)
            out.put(znodes) { $0.put(data: $1) }
            if behind.isEmpty { return }
            out.put(behind.sorted { $0.key < $1.key }) { out, entry in
                entry.key.encode(to: &out)
                out.put(entry.value.rawValue)
            }
        }
    }

    private init(from input: inout FieldReader) throws(FieldError) {
        (clusterID, time) = try (input.string(), Timestamp(milliseconds: input.zigzag64()))
        metadataVersion = try input.integer(Int16.self)
        defaults = try input.array { input throws(FieldError) in try (input.string(), input.string()) }
        (records, zxid) = try ([MetadataRecord](from: &input), input.zigzag64())
        znodes = try input.array { input throws(FieldError) in try input.data() ?? [] }
        if input.isAtEnd { return }
        let delays = try input.array { input throws(FieldError) in
            try (TopicIDPartition(from: &input), input.choice(Delay.self, "delay"))
        }
        behind = Dictionary(delays) { $1 }
    }

    package static func decode(_ bytes: [UInt8], key: String) -> Result<RestorePoint, ObjectError> {
        ChecksummedFile.decode(bytes) { try RestorePoint(from: &$0) }.map { .success($0) }
            ?? .failure(ObjectError(.corrupt, "\(key) is corrupt, or was written by a later release"))
    }
}

extension RestoreSchedule {
    /// Follows a topic's name in `problem`.
    package static let purgeProblem: String = " was deleted, or its retention changed, during the attempt"

    /// Whether that has cancelled the last attempt. DeleteRecords then waits for the one in progress.
    package var isRetryingAfterPurge: Bool { phase != nil && problem?.hasSuffix(Self.purgeProblem) == true }
}
