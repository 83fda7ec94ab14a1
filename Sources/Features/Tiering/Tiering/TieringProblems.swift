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
        func add(_ code: String, _ message: String) { problems.append((code, message)) }
        let (image, counters, broker) = (
            loop.topology.image, storage.counters, "Broker \(loop.nodeID)"
        )
        if !loop.configs.hasRemoteStorage,
            let topic = image.remote.uploadedPartitions.first.flatMap({ image.topic($0.topic) })
        {
            add(
                "no_object_store",
                "\(broker) has no object store, but topics such as \(topic.name) have remote data.")
        }
        if let error = counters.storeError {
            add(
                error.reason == .notFound ? "wrong_object_store" : "unavailable_object_store",
                "\(broker) cannot use its object store: \(error).")
        }
        if let problem = counters.downloadProblem {
            add("stalled_download", "\(broker) cannot restore \(problem).")
        }
        if let problem = counters.deletionProblem {
            add("undeleted_objects", "\(broker) cannot delete unused objects: \(problem).")
        }
        if let problem = counters.backfillProblem {
            add("incomplete_download", "\(broker) cannot download \(problem).")
        }
        if let source = counters.missingSource {
            add(
                "missing_original",
                "The restored records of history \(source.history) are no longer at \(source.url ?? "remote.storage.url")."
            )
        }
        if loop.configs.hasRemoteStorage {
            for topic in image.topicsByName where MirrorConfig.isBeingRestored(topic.name, in: image) {
                add("unfinished_topic_restore", "The restore of topic \(topic.name) is unfinished.")
            }
        }
        let schedule = image.remote.schedule
        if let history = schedule.restoring {
            add("unfinished_restore", "The restore from history \(history) is unfinished.")
        } else if let problem = schedule.problem, let intervalMs = counters.uploadIntervalMs,
            schedule.isForked || counters.restorePointAgeMs > 2 * intervalMs
        {
            add("old_restore_point", "The restore point is overdue: \(problem).")
        } else if let shortfall = schedule.partial?.shortfall, let intervalMs = counters.uploadIntervalMs,
            counters.restorePointAgeMs > 2 * intervalMs
        {
            let more = Int(shortfall.partitionCount) - shortfall.names.count
            add(
                "partial_restore_point",
                "The restore point lacks the newest records of \(shortfall.names.joined(separator: ", "))\(more > 0 ? " and \(more) more partitions" : "")."
            )
        }
        return problems
    }
}
