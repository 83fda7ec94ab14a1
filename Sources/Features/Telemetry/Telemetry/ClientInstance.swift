package import Messages
import Records
package import Vocabulary

/// Checks the order and pace of one client's telemetry requests (KIP-714). A changed subscription starts a new one.
package struct ClientInstance {
    package let id: UUID128
    package let requested: RequestedMetrics
    private var lastRequest: Instant?
    private var hasPushed: Bool = false
    private var mustResubscribe: Bool = false
    private var hasTerminated: Bool = false

    package init(id: UUID128, requested: RequestedMetrics) {
        self.id = id
        self.requested = requested
    }

    package mutating func acceptSubscriptionRequest(at now: Instant) -> ErrorCode {
        guard mustResubscribe || isDue(at: now) else { return .throttlingQuotaExceeded }
        (lastRequest, hasPushed, mustResubscribe) = (now, false, false)
        return .none
    }

    package mutating func accept(_ push: PushTelemetryRequest, bytesMax: Int, at now: Instant) -> ErrorCode {
        if hasTerminated { return .invalidRequest }
        hasTerminated = push.terminating
        // The first push may be early, because clients add jitter to it.
        guard !hasPushed || push.terminating || isDue(at: now) else { return .throttlingQuotaExceeded }
        (lastRequest, hasPushed, mustResubscribe) = (now, true, true)
        guard push.subscriptionId == requested.subscriptionID(for: id) else { return .unknownSubscriptionId }
        guard push.codec != nil else { return .unsupportedCompressionType }
        mustResubscribe = false
        return push.metrics.count > bytesMax ? .telemetryTooLarge : .none
    }

    private func isDue(at now: Instant) -> Bool {
        lastRequest.map { now.milliseconds(since: $0) >= requested.intervalMs } ?? true
    }
}

extension PushTelemetryRequest {
    var codec: Codec? { Codec(rawValue: UInt8(bitPattern: compressionType)) }
}
