package import BrokerRuntime
package import Metadata
import Partitions
package import Vocabulary

extension LoopEnvironment: PermissionSource {
    package var hasAuthorizer: Bool { authorizer != nil }

    package func permissions(for context: RequestContext) -> Permissions {
        Permissions(context, authorizer: authorizer, source: self)
    }

    package var acls: ACLIndex { topology.image.acls }

    /// A deleted topic leaves the image a moment before its logs stop serving.
    package func name(ofTopic id: TopicID) -> String? {
        topology.image.topic(id)?.name ?? topology.topic(id: id)?.name
    }

    package func record(_ denial: Denial, in log: DenialLog) {
        for line in log.record(denial, at: now) { turn.emit(.log(line)) }
        guard let time = log.takeFlushTime() else { return }
        timers.schedule(at: time) { [unowned self] in
            for line in log.flush(at: now) { turn.emit(.log(line)) }
        }
    }
}
