import Messages

/// Adds remedies to the problems that brokers report of tiered storage.
enum TieringFinding {
    private static let remedies: [String: String] = [
        "no_object_store":
            "Set remote.log.storage.system.enable and remote.storage.url, or turn tiering off for those topics.",
        "wrong_object_store":
            "Correct remote.storage.url or the mount, or copy the old bucket's objects there. If the bucket is permanently lost, run 'needletail cluster reset-bucket'.",
        "unavailable_object_store":
            "Run 'needletail config check FILE --probe-bucket' on its host. Local logs grow meanwhile.",
        "stalled_download":
            "The partition takes no writes until the store works and has the object. To give up the topic's remote records, turn its tiering off and then on again.",
        "unenforced_schema":
            "Records are accepted whatever they have there. Register a corrected version and delete this one, or set the topic's validation to id.",
        "undeleted_objects":
            "Deleted records stay in the bucket until then. If the store refuses, allow DeleteObject and DeleteObjects.",
        "incomplete_download":
            "Remove the cause, or delete the topic's config remote.storage.download. Its records stay readable from the bucket. If only the bucket has an offset, then set local.retention.ms=1 until the replicas have deleted it, and run 'topic disable-tiering' again.",
        "missing_original":
            "Copy the objects whose keys begin with that history id to this cluster's remote.storage.url.",
        "partial_restore_point":
            "Wait for their uploads, or give them leaders. A leader logs why an upload fails; 'topic trim' passes a corrupt batch. Until then the last complete point stays, and so do the objects of deleted records.",
        "unfinished_topic_restore":
            "If 'needletail topic restore' was interrupted, run it again before remote.storage.restore.lease.ms has passed. The topic is read-only until then.",
        "unfinished_restore": "If 'needletail cluster restore' was interrupted, run it again.",
    ]

    static func findings(of problems: [Int32: [DescribeClusterResponse.TieringProblem]]) -> [ClusterDiagnosis
        .Finding]
    {
        var seen: Set<String> = []
        return problems.sorted { $0.key < $1.key }.flatMap(\.value).filter {
            seen.insert($0.message).inserted
        }.map {
            ClusterDiagnosis.Finding(
                code: $0.code, message: $0.message,
                remedy: remedies[$0.code]
                    ?? "Remove the cause. Until then, a restore loses the newer records.")
        }
    }
}
