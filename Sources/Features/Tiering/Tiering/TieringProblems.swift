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
                    "Set remote.log.storage.system.enable and remote.storage.url, or turn tiering off for those topics."
            )
        }
        if let error = counters.storeError {
            let message = "\(broker) cannot use its object store: \(error)."
            if error.reason == .notFound {
                add(
                    "wrong_object_store", message,
                    remedy:
                        "Correct remote.storage.url or the mount, or copy the old bucket's objects there. If the bucket is permanently lost, run 'needletail cluster reset-bucket'."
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
        if let problem = counters.backfillProblem {
            add(
                "incomplete_download", "\(broker) cannot download \(problem).",
                remedy:
                    "Remove the cause; the topic's config remote.storage.download=true then repeats the download. To leave the records to the bucket, delete that config and set a local retention. If only the bucket has an offset, then set local.retention.ms=1 until the replicas have deleted it, and run 'topic disable-tiering' again."
            )
        }
        if let source = counters.missingSource {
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
        var waiting: [BrokerID: [TopicIDPartition]] = [:]
        for key in image.remote.reuploadingPartitions {
            guard let holders = image.reuploadHolders(of: key)?.brokers, let state = image.partitions[key],
                holders.count == 1 || !holders.contains(state.leader)
            else { continue }
            waiting[holders[0], default: []].append(key)
        }
        for (holder, keys) in waiting.sorted(by: { $0.key < $1.key }) {
            let first = "\(image.topic(keys[0].topic)?.name ?? "")-\(keys[0].partition)"
            add(
                "unfinished_reupload",
                "The bucket was reset, and broker \(holder) may have the only copy of the oldest records of \(first)\(keys.count > 1 ? " and other partitions" : "").",
                remedy:
                    "Keep that broker running and healthy until it has uploaded them. To give them up, use 'needletail topic trim', or 'needletail cluster unregister \(holder)' if it is permanently gone."
            )
        }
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
}
