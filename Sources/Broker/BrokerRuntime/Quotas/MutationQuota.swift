package import Metadata
import Vocabulary

/// One request's use of `controller_mutation_rate`, which counts created and deleted partitions (KIP-599).
package struct MutationQuota {
    package static let error: MetadataError = MetadataError(
        .throttlingQuotaExceeded, "The throttling quota has been exceeded.")

    private static let chargeMax: Int = 100_000

    /// For the response's `throttle_time_ms`.
    package private(set) var throttleMs: Int32 = 0
    private let bucket: QuotaBucket?
    private let isStrict: Bool
    private let now: Instant
    private var charges: [ExactText: Int] = [:]

    /// - Parameter strictFrom: the first version that knows THROTTLING_QUOTA_EXCEEDED. Older ones are only delayed.
    package init(_ broker: Broker, _ context: RequestContext, image: ClusterImage, strictFrom: Int16) {
        now = context.receivedAt
        isStrict = context.version >= strictFrom
        bucket =
            context.origin.kind == .local
            ? nil
            : broker.quotas.bucket(
                .controllerMutationRate, principal: context.origin.principal,
                clientID: context.clientID ?? "",
                in: image.clientQuotas, now: now)
    }

    /// A topic of any size is admitted while the client has no debt.
    package mutating func admit(partitions: Int, of topic: String) -> Bool {
        guard let bucket, partitions > 0 else { return true }
        if isStrict, case let delay = bucket.delayMs(at: now), delay > 0 {
            throttleMs = delay
            return false
        }
        // An absurd count is not refunded if its request times out.
        let partitions = min(partitions, Self.chargeMax)
        charges[topic, default: 0] += partitions
        bucket.charge(Double(partitions), at: now)
        return true
    }

    /// Refunds the topics that the controller has rejected.
    package mutating func settle(rejected topics: [String]) {
        guard let bucket else { return }
        let refund = topics.reduce(0) { $0 + (charges.removeValue(forKey: $1.exact) ?? 0) }
        let delay = bucket.charge(-Double(refund), at: now)
        if !isStrict || throttleMs > 0 { throttleMs = delay }
        bucket.noteThrottled(milliseconds: throttleMs)
    }
}
