import BrokerRuntime
import Coordinators
import Vocabulary

/// The metrics of share groups in Prometheus' text format.
enum ShareMetricsText {
    @_optimize(none)
    static func render(
        _ text: inout String, _ metrics: ShareMetrics, _ loops: [ShareCounters], now: Timestamp
    ) {
        let counters: [(String, KeyPath<ShareCounters, UInt64>, String)] = [
            ("deliveries", \.delivered, "Records delivered to share consumers, including redeliveries."),
            ("accepts", \.accepted, "Records that share consumers accepted."),
            (
                "releases", \.released,
                "Records that share consumers released, or held when their session ended."
            ),
            ("rejects", \.rejected, "Records that share consumers rejected."),
            ("lock_timeouts", \.lockTimeouts, "Records whose acquisition lock expired."),
            ("delivery_limit_reached", \.exhausted, "Records that used up their delivery attempts."),
            (
                "expired_records", \.expired,
                "Unfinished records that retention, compaction or DeleteRecords removed."
            ),
            ("dead_letters", \.deadLetters, "Dead letters written."),
            (
                "dead_letter_errors", \.deadLetterErrors,
                "Failed attempts to write dead letters. They are retried."
            ),
            (
                "malformed_schedules", \.malformedSchedules,
                "Records with an invalid needletail.deliver-at header."
            ),
            (
                "schedules_past_retention", \.schedulesPastRetention,
                "Scheduled records that are due after the topic's retention.ms."
            ),
        ]
        for (name, field, help) in counters {
            let total = loops.reduce(0) { $0 + $1[keyPath: field] }
            PrometheusText.counter(&text, "broker_share_\(name)_total", help, total)
        }
        PrometheusText.gauge(
            &text, "broker_share_sessions", "Open share sessions; limited by group.share.max.share.sessions.",
            Double(metrics.sessionCount))
        PrometheusText.gauge(
            &text, "broker_share_state_bytes",
            "Memory held by the share coordinator; limited by share.coordinator.memory.max.bytes.",
            Double(metrics.memory.bytes))
        render(&text, metrics.queues, now: now)
    }

    @_optimize(none)
    private static func render(_ text: inout String, _ queues: [QueueGauges], now: Timestamp) {
        let gauges: [(String, KeyPath<QueueGauges, Int64>, String)] = [
            ("waiting", \.waiting, "Tasks that wait for a share consumer."),
            ("scheduled", \.scheduled, "Tasks that wait for their delivery time or retry backoff."),
            ("in_flight", \.inFlight, "Tasks that a share consumer holds."),
            (
                "dead_letter_pending", \.deadLettersPending,
                "Failed tasks whose dead letter is not written yet."
            ),
            ("dead", \.dead, "Tasks that were rejected or reached the delivery limit since the last reset."),
            ("expired", \.expired, "Tasks that left the log unfinished since the last reset."),
        ]
        let labels = queues.map { PrometheusText.labels(["group": $0.group, "topic": $0.topic]) }
        for (name, field, help) in gauges {
            PrometheusText.head(&text, "queue_\(name)_tasks", "gauge", help)
            for (queue, labels) in zip(queues, labels) {
                text += "queue_\(name)_tasks\(labels) \(queue[keyPath: field])\n"
            }
        }
        PrometheusText.head(
            &text, "queue_oldest_waiting_seconds", "gauge", "How long the oldest waiting task has waited.")
        for (queue, labels) in zip(queues, labels) {
            let ageMs = queue.oldestWaitingTime.map { max(0, now.milliseconds - $0) } ?? 0
            text += "queue_oldest_waiting_seconds\(labels) \(Double(ageMs) / 1000)\n"
        }
    }
}
