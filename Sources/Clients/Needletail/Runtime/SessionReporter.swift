import ClientSessions
import Logging
import Vocabulary

/// Passes a session's warnings to the application's logger, and its counts to the metrics.
struct SessionReporter: Sendable {
    private var logger: Logger
    private let metrics: (any ClientMetrics)?

    init(_ configuration: ClientConfiguration, labels: [String: String?] = [:]) {
        (logger, metrics) = (configuration.logger, configuration.metrics)
        for (key, value) in labels { logger[metadataKey: key] = value.map { "\(Escape.terminal($0))" } }
    }

    func report(_ warnings: [SessionWarning], _ counts: [SessionCounter: Int]) {
        warnings.forEach(log)
        for (counter, amount) in counts { metrics?.add(amount, to: ClientCounter(counter)) }
    }

    func warn(_ message: Logger.Message, _ fields: [String: any CustomStringConvertible] = [:]) {
        logger.warning(message, metadata: fields.mapValues { "\(Escape.terminal($0.description))" })
    }

    private func log(_ warning: SessionWarning) {
        switch warning {
        case .outage(.producer, let reason): warn("Cannot send records; retrying.", ["reason": reason])
        case .outage(.fetcher, let reason): warn("Cannot fetch records; retrying.", ["reason": reason])
        case .outage(.coordinator, let reason):
            warn("The group's coordinator is not ready; retrying.", ["reason": reason])
        case .outage(.queue, let reason): warn("The queue is unavailable; retrying.", ["reason": reason])
        case .outage(.zooKeeper, let reason):
            warn("Cannot reach a ZooKeeper port; retrying.", ["reason": reason])
        case .outageEnded, .topicMissing: break
        case .recordsFailed(let error):
            warn("Submitted records have failed.", ["reason": NeedletailError(error)])
        case .startsAtEnd(let place):
            warn(
                "The group has offsets only for other partitions of the topic; starting this one at its end.",
                ["partition": place])
        case .topicRecreated(let name):
            warn("The topic was re-created; reading it from its oldest record.", ["topic": name])
        case .truncated(let place, let offset):
            warn(
                "An unclean election has removed records that were fetched; reading their offsets again.",
                ["partition": place, "offset": offset])
        case .offsetGone(let place, let offset):
            warn(
                "The next offset is not in the log; continuing at its oldest record, which skips or repeats records.",
                ["partition": place, "offset": offset])
        case .positionUnverified(let place, let offset):
            warn(
                "The log lacks the position's leader epoch; continuing at its offset. After unclean elections or a restore, earlier records may be unread; seek back to read them.",
                ["partition": place, "offset": offset])
        case .membershipExpired:
            warn(
                "The coordinator has not responded for sessionTimeout; giving up the partitions until it does."
            )
        case .memberRemoved:
            warn(
                "The member was removed from the group; joining again. Uncommitted records may be read again."
            )
        case .readerStuck:
            warn(
                "The application did not read within processingTimeout; leaving the group until the next read."
            )
        case .seekNotCommitted(let place):
            warn(
                "The partition was given up before its seek was committed; another consumer continues at the group's offset. Call commit() after a seek.",
                ["partition": place])
        case .commitRefused(let error):
            warn("The commit was refused; records may be read again.", ["reason": NeedletailError(error)])
        case .lastCommitFailed(let error):
            warn(
                "Cannot commit and leave the group; the last records may be read again.",
                ["reason": NeedletailError(error)])
        case .sessionExpired:
            warn("The session has expired, and its ephemeral znodes are gone; opening a new one.")
        }
    }
}
