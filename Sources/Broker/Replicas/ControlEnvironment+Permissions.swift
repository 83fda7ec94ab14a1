package import BrokerRuntime
package import Metadata
package import Vocabulary

extension ControlEnvironment: PermissionSource {
    package func permissions(for context: RequestContext) -> Permissions {
        Permissions(context, authorizer: broker.config.authorizer, source: self)
    }

    package var acls: ACLIndex { image.acls }

    package func name(ofTopic id: TopicID) -> String? { image.topic(id)?.name }

    /// This loop has no timers, so a count of repeats may wait for the broker's next denial.
    package func record(_ denial: Denial, in log: DenialLog) {
        for line in log.record(denial, at: now) { turn.emit(.log(line)) }
    }
}
