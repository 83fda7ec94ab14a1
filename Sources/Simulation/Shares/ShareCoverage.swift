package typealias ShareCoverage = Coverage<ShareEvent>

/// What happens in a run with share groups, as its clients see it.
package enum ShareEvent: CaseIterable, Sendable {
    // Producers.
    case task, commit, abort
    // Deliveries.
    case delivery, redelivery, lastAttempt, scheduledDelivery, partOfBatch, abortedDelivery
    // Acknowledgements of single tasks.
    case accept, release, reject, renew, refused, unknownOutcome
    /// Confirmed by another broker than the one that granted the lock.
    case confirmedAfterFailover
    // Members.
    case stall, disconnect, crash, leave
    // At the end.
    case rejectedLetter, exhaustedLetter, removedLetter, droppedWithoutTopic
    case abortedSkipped, compactedUnread, expiredUnread
}
