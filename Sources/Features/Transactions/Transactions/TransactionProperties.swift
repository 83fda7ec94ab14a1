package import Configuration

/// The properties of the transaction coordinator.
package enum TransactionProperties {
    package static let maxTimeoutMs: Setting<Int32> = .init(
        "transaction.max.timeout.ms", 900_000, in: .atLeast(1),
        "Highest transaction.timeout.ms that a producer may request.")
    package static let transactionalIDExpirationMs: Setting<Int64> = .init(
        "transactional.id.expiration.ms", 604_800_000, in: .atLeast(1), as: .int,
        "How long the coordinator keeps an unused transactional id.")

    package static let all: [ConfigDefinition] = .init(settings: applied, withoutEffect: ignored)

    private static let applied: [any AnySetting] = [
        maxTimeoutMs, transactionalIDExpirationMs,
    ]

    private static let ignored: [any AnySetting] = [
        Setting(
            "transaction.abort.timed.out.transaction.cleanup.interval.ms", 10_000, in: .atLeast(1),
            "Interval of Kafka's scan for timed-out transactions. Needletail aborts each at its deadline."),
        Setting(
            "transaction.remove.expired.transaction.cleanup.interval.ms", 3_600_000, in: .atLeast(1),
            "Interval of Kafka's scan for expired transactional ids. Needletail removes each at its deadline."
        ),
        Setting(
            "transaction.state.log.load.buffer.size", 5 << 20, in: .atLeast(1),
            "Read buffer for loading __transaction_state."),
        Setting(
            "transaction.two.phase.commit.enable", false,
            "Allow two-phase commit, in which transactions do not time out (KIP-939)."),
        Setting(
            "add.partitions.to.txn.retry.backoff.ms", 20, in: .atLeast(1),
            "Delay between attempts to add a partition to a transaction."),
        Setting(
            "add.partitions.to.txn.retry.backoff.max.ms", 100, in: .atLeast(0),
            "Time limit for attempts to add a partition to a transaction."),
    ]
}
