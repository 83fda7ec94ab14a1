package import Vocabulary

/// What the members of one group have seen of one task, and the rules that follow from it.
///
/// A broker acts at an unknown time between a request and its response, or at any later time if there is no
/// response. A delivery can also be stored and reach nobody. So the rules use only what holds in every such order.
package struct TaskHistory {
    package struct Delivery {
        let member: String
        let count: Int
        /// From sending the fetch to receiving its response.
        let time: ClosedRange<Instant>

        package init(to member: String, count: Int, during time: ClosedRange<Instant>) {
            (self.member, self.count, self.time) = (member, count, time)
        }
    }

    /// The raw values are those of the protocol.
    package enum Verdict: Int8 { case accept = 1, release, reject, renew }

    package struct Acknowledgement {
        let member: String
        let verdict: Verdict
        /// The delivery that the member means.
        let count: Int
        let sentAt: Instant
        /// The member was granted no lock after this time, not even one that it has not heard of.
        let lastGrant: Instant
        fileprivate var confirmedAt: Instant?
        /// Another accept may have finished the task, after which this one needs no lock.
        fileprivate var mayBeRepeat: Bool = false

        package init(
            _ verdict: Verdict, of count: Int, by member: String, at time: Instant, lastGrant: Instant
        ) {
            (self.verdict, self.count, self.member) = (verdict, count, member)
            (sentAt, self.lastGrant) = (time, lastGrant)
        }

        fileprivate var isFinal: Bool { verdict == .accept || verdict == .reject }
    }

    package enum Failure { case rejected, exhausted, removed }

    /// Stored expiry and due times are in whole milliseconds, and each failover rounds them again.
    private static let roundingMs: Int64 = 5

    /// Widens when the group's settings change.
    var rules: PossibleRules
    private var deliveries: [Delivery] = []
    /// Without the refused ones. Those without a confirmation may have applied, or may still do so.
    private var acknowledgements: [Acknowledgement] = []

    package init(_ rules: ShareRules...) { self.init(under: PossibleRules(rules[...])) }

    init(under rules: PossibleRules) { self.rules = rules }

    var isDelivered: Bool { !deliveries.isEmpty }

    /// Some accept was not refused.
    var hasAccept: Bool { acknowledgements.contains { $0.verdict == .accept } }

    var mayBeAccepted: Bool { !isConfirmed(.reject) && hasAccept }

    /// It was rejected, or has had its last attempt.
    var hasFailed: Bool {
        isConfirmed(.reject) || deliveries.contains { $0.count == rules.deliveryLimits.upperBound }
    }

    private func isConfirmed(_ verdict: Verdict) -> Bool {
        acknowledgements.contains { $0.verdict == verdict && $0.confirmedAt != nil }
    }

    // MARK: - Deliveries

    /// - Parameters:
    ///   - clockSpreadMs: how far two leaders' clocks may differ. A lock or a backoff can be that much shorter.
    ///   - sessionEnd: the earliest time at which a closed session or connection may have released a delivery.
    package mutating func add(
        _ delivery: Delivery, clockSpreadMs: Int64 = 0, sessionEnd: (Delivery) -> Instant? = { _ in nil }
    ) throws(Violation) {
        guard (1...rules.deliveryLimits.upperBound).contains(delivery.count) else {
            throw violation("the delivery count stays within its limit", "\(delivery)")
        }
        for acknowledgement in acknowledgements { try check(acknowledgement, against: delivery) }
        for other in deliveries {
            let (first, second) = other.count < delivery.count ? (other, delivery) : (delivery, other)
            guard first.count < second.count, first.time.lowerBound <= second.time.upperBound else {
                throw violation("the delivery count rises with each delivery", "\(delivery)")
            }
            let slackMs = clockSpreadMs + Self.roundingMs
            let end = min(earliestEnd(of: first, slackMs: slackMs), sessionEnd(first) ?? .distantFuture)
            guard second.time.upperBound >= end else {
                throw violation("one member at a time holds a task", "\(delivery)")
            }
            let backoffMs = rules.shortestBackoffMs(afterDelivery: first.count)
            guard second.time.upperBound >= end.adding(milliseconds: backoffMs - slackMs) else {
                throw violation("a retry waits for its backoff", "\(delivery)")
            }
        }
        deliveries.append(delivery)
    }

    /// The earliest time at which the lock may have expired or been released.
    private func earliestEnd(of delivery: Delivery, slackMs: Int64) -> Instant {
        let start = delivery.time.lowerBound
        var expiry = start.adding(milliseconds: rules.shortestLockMs - slackMs)
        var release = Instant.distantFuture
        for sent in acknowledgements where sent.member == delivery.member {
            // A renewal after the expiry may be that of a later lock.
            if sent.verdict == .renew, sent.sentAt > start, let time = sent.confirmedAt, time < expiry {
                expiry = sent.sentAt.adding(milliseconds: rules.shortestLockMs - slackMs)
            }
            if sent.verdict == .release, sent.sentAt > start || sent.confirmedAt == nil {
                release = min(release, max(start, sent.sentAt))
            }
        }
        return min(expiry, release)
    }

    // MARK: - Acknowledgements

    package mutating func add(_ acknowledgement: Acknowledgement) { acknowledgements.append(acknowledgement) }

    /// The member's last acknowledgement has not applied.
    package mutating func refuse(_ member: String) { acknowledgements.remove(at: lastIndex(of: member)) }

    /// The member's last acknowledgement has applied.
    package mutating func confirm(_ member: String, at time: Instant) throws(Violation) {
        let index = lastIndex(of: member)
        let mayBeRepeat =
            acknowledgements[index].verdict == .accept
            && acknowledgements.count(where: { $0.verdict == .accept }) > 1
        acknowledgements[index].mayBeRepeat = mayBeRepeat
        if acknowledgements[index].isFinal, isConfirmed(.accept) && !mayBeRepeat || isConfirmed(.reject) {
            throw violation("a task is finished once", "another confirmation for \(member)")
        }
        acknowledgements[index].confirmedAt = time
        for delivery in deliveries { try check(acknowledgements[index], against: delivery) }
    }

    private func lastIndex(of member: String) -> Int { acknowledgements.lastIndex { $0.member == member }! }

    private func check(_ sent: Acknowledgement, against delivery: Delivery) throws(Violation) {
        guard let confirmedAt = sent.confirmedAt else { return }
        let start = delivery.time.lowerBound
        let isLaterLock = !sent.mayBeRepeat && delivery.count > sent.count && start > sent.lastGrant
        if isLaterLock, delivery.time.upperBound < sent.sentAt {
            throw violation("only the holder can acknowledge a task", "the confirmation for \(sent.member)")
        }
        // A fetch applies its acknowledgements first.
        if sent.isFinal, isLaterLock || start >= (delivery.member == sent.member ? sent.sentAt : confirmedAt)
        {
            throw violation("a finished task is not delivered again", "\(delivery)")
        }
    }

    // MARK: - Dead letters

    /// A failover can repeat a letter.
    package func checkDeadLetter(_ cause: Failure, deliveryCount count: Int) throws(Violation) {
        let hasCause =
            switch cause {
            case .rejected: acknowledgements.contains { $0.verdict == .reject }
            case .exhausted: rules.deliveryLimits.contains(count) && !isConfirmed(.reject)
            case .removed: count < rules.deliveryLimits.upperBound && !isConfirmed(.reject)
            }
        guard hasCause, !isConfirmed(.accept), deliveries.allSatisfy({ $0.count <= count }) else {
            throw violation(
                "only a failed task has a dead letter", "a letter (\(cause), \(count) deliveries)")
        }
    }

    func violation(_ rule: String, _ event: String) -> Violation {
        let events = deliveries.map { "\($0)" } + acknowledgements.map { "\($0)" }
        return Violation(rule, "\(event), given [\(events.joined(separator: "; "))]")
    }
}

extension TaskHistory.Delivery: CustomStringConvertible {
    package var description: String {
        "delivery \(count) to \(member) between \(time.lowerBound.text) and \(time.upperBound.text)"
    }
}

extension TaskHistory.Acknowledgement: CustomStringConvertible {
    package var description: String {
        "\(verdict) of \(count) by \(member) at \(sentAt.text), "
            + (confirmedAt.map { "confirmed at \($0.text)" } ?? "unconfirmed")
    }
}

extension Instant {
    fileprivate var text: String { "\(nanoseconds / 1_000_000) ms" }
}
