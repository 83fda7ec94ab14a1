package import BrokerCore
import BrokerRuntime
import Messages
import Metadata
import Partitions
import Ports
import RemoteReads
package import Requests
import Vocabulary

extension TieringFeature {
    /// For `cluster status`. All brokers word a problem of the whole cluster alike.
    package func problems(on loop: LoopEnvironment) -> [StatusProblem] {
        var problems: [StatusProblem] = []
        func add(_ code: String, _ message: String, remedy: String) {
            problems.append((code, message, remedy))
        }
        let (image, counters, broker) = (
            loop.topology.image, storage.counters, "Broker \(loop.nodeID)"
        )
        if !loop.configs.hasRemoteStorage,
            let topic = image.remote.uploadedPartitions.first.flatMap({ image.topic($0.topic) })
        {
            add(
                "no_object_store",
                "\(broker) has no object store, but topics such as \(topic.name) have remote data.",
                remedy:
                    "Set remote.storage.url, without remote.log.storage.system.enable=false, or turn tiering off for those topics."
            )
        }
        // A writer with a store begins the first point as soon as it runs.
        if loop.configs.hasRemoteStorage, counters.restorePointAgeMs > 10_000,
            image.remote.schedule.newest == nil, image.remote.schedule.attempt == nil,
            image.remote.schedule.restoring == nil, let writer = image.restorePointWriter,
            writer != loop.nodeID
        {
            add(
                "no_object_store",
                "Nothing is backed up: broker \(writer) should write the restore points, and has begun none.",
                remedy: "Set remote.storage.url in the file of every node, and restart those that lacked it.")
        }
        if let error = counters.storeError {
            let message = "\(broker) cannot use its object store: \(error)."
            if error.reason == .notFound {
                add(
                    "wrong_object_store", message,
                    remedy:
                        "Correct remote.storage.url or the mount, or copy the old bucket's objects there. If only the marker is gone, create it as an empty object. If the bucket is permanently lost, run 'needletail cluster reset-bucket'."
                )
            } else {
                add(
                    "unavailable_object_store", message,
                    remedy:
                        "Run 'needletail config check FILE --probe-bucket' on its host. Local logs grow meanwhile."
                )
            }
        }
        if let problem = counters.downloadProblem {
            add(
                "stalled_download", "\(broker) cannot restore \(problem).",
                remedy:
                    "The partition takes no writes until the store works and has the object. To give up the topic's remote records, turn its tiering off and then on again."
            )
        }
        if let problem = counters.deletionProblem {
            add(
                "undeleted_objects", "\(broker) cannot delete unused objects: \(problem).",
                remedy:
                    "Deleted records stay in the bucket until then. If the store refuses, allow DeleteObject and DeleteObjects."
            )
        }
        if counters.hasLimitedPoints {
            add(
                "restore_points_limited",
                "There were too many restore points, so the oldest were deleted early. 'needletail cluster restore --list' shows the others.",
                remedy:
                    "Set remote.storage.restore.retention.ms for the cluster, which lifts the limit, or raise remote.storage.upload.interval.ms. Each point takes memory for every partition."
            )
        }
        if let problem = counters.leaseProblem {
            add(
                "unrenewed_lease",
                "\(broker) cannot renew its lease on the original cluster's objects: \(problem).",
                remedy:
                    "Allow writes to the original's bucket. Otherwise the original, if it runs, may delete restored records."
            )
        }
        if let problem = counters.backfillProblem {
            add(
                "incomplete_download", "\(broker) cannot download \(problem).",
                remedy:
                    "Remove the cause; the topic's config remote.storage.download=true then repeats the download. To leave the records to the bucket, delete that config and set a local retention. If only the bucket has an offset, then set local.retention.ms=1 until the replicas have deleted it, and run 'topic disable-tiering' again."
            )
        }
        if let source = counters.expiredSource {
            add(
                "expired_lease",
                "The lease of this restored cluster has expired, and the original (history \(source.history)) has deleted its restore point. Restored records can disappear at any time.",
                remedy:
                    "Restore into a new cluster. To let a drill stay stopped for longer, raise its remote.storage.restore.lease.ms."
            )
        } else if let source = counters.missingSource {
            add(
                "missing_original",
                "The restored records of history \(source.history) are no longer at \(source.url ?? "remote.storage.url").",
                remedy:
                    "Copy the objects whose keys begin with that history id to this cluster's remote.storage.url."
            )
        }
        if loop.configs.hasRemoteStorage {
            for topic in image.topicsByName where MirrorConfig.isBeingRestored(topic.name, in: image) {
                add(
                    "unfinished_topic_restore", "The restore of topic \(topic.name) is unfinished.",
                    remedy:
                        "If 'needletail topic restore' was interrupted, run it again before remote.storage.restore.lease.ms has passed. The topic is read-only until then."
                )
            }
        }
        problems += Self.reuploadProblems(in: image)
        let schedule = image.remote.schedule
        if let history = schedule.restoring {
            add(
                "unfinished_restore", "The restore from history \(history) is unfinished.",
                remedy: "If 'needletail cluster restore' was interrupted, run it again.")
        } else if let problem = schedule.problem, let intervalMs = counters.uploadIntervalMs,
            schedule.isForked || counters.restorePointAgeMs > 2 * intervalMs
        {
            add(
                "old_restore_point", "The restore point is overdue: \(problem).",
                remedy: "Remove the cause. Until then, a restore loses the newer records.")
        } else if let shortfall = schedule.partial?.shortfall, let intervalMs = counters.uploadIntervalMs,
            counters.restorePointAgeMs > 2 * intervalMs
        {
            let more = Int(shortfall.partitionCount) - shortfall.names.count
            add(
                "partial_restore_point",
                "The restore point lacks the newest records of \(shortfall.names.joined(separator: ", "))\(more > 0 ? " and \(more) more partitions" : "").",
                remedy:
                    "Wait for their uploads, or give them leaders. A leader logs why an upload fails; 'topic trim' passes a corrupt batch. Until then the last complete point stays, and so do the objects of deleted records."
            )
        }
        return problems
    }

    private static func reuploadProblems(in image: ClusterImage) -> [StatusProblem] {
        var gaps: [StatusProblem] = []
        var waiting: [BrokerID: [String]] = [:]
        for key in image.remote.reuploadingPartitions {
            guard let holders = image.reuploadHolders(of: key)?.brokers, let state = image.partitions[key],
                let topic = image.topic(key.topic)?.name
            else { continue }
            if let gap = image.reuploadGap(of: key) {
                gaps.append(
                    (
                        "records_lost_after_reset",
                        "Neither the bucket nor an in-sync replica has offsets \(gap.lowerBound) to \(gap.upperBound + -1) of \(topic)-\(key.partition). Its uploads and readers wait there.",
                        "Copy the earlier records if you need them. Then run 'needletail topic trim \(topic) --partition \(key.partition) --before \(gap.upperBound)', which deletes those too."
                    ))
            } else if holders.count == 1 || !holders.contains(state.leader) {
                waiting[holders[0], default: []].append("\(topic)-\(key.partition)")
            }
        }
        return gaps.prefix(20)
            + waiting.sorted { $0.key < $1.key }.map { holder, names -> StatusProblem in
                (
                    "unfinished_reupload",
                    "The bucket was reset, and broker \(holder) may have the only copy of the oldest records of \(names[0])\(names.count > 1 ? " and other partitions" : "").",
                    "Keep that broker running, with free disk space, until it has uploaded them; its log says why an upload fails. To give them up, use 'needletail topic trim'\(image.broker(holder) == nil ? "" : ", or 'needletail cluster unregister \(holder)' if it is permanently gone")."
                )
            }
    }
}
