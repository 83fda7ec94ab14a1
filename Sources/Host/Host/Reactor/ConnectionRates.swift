package import Metadata
import Synchronization
package import Vocabulary

/// Limits on how fast connections are created (KIP-612): per broker, per listener and per address.
package final class ConnectionRates: Sendable {
    package struct Limits: Sendable {
        /// Connections per second. Nil: no limit.
        package var broker: Double?
        package var listeners: [String: Double] = [:]
        /// These neither count towards the broker's limit nor wait for it.
        package var protectedListeners: Set<String> = []
        package var quotas: ClientQuotas = ClientQuotas()
        /// The rates are averages over this time, so a burst may take that many seconds' worth at once.
        package var burstSeconds: Double = 10
        package var delayMaxMs: Int64 = 1000

        package init() {}
    }

    package enum Verdict: Equatable {
        case accept
        /// Serve this connection, then accept no other on its listener for that long.
        case acceptAndPause(milliseconds: Int64)
        /// The address is over its quota. Hold the connection that long, so that the client backs off, and close it.
        case reject(afterMilliseconds: Int64)
    }

    package struct Numbers: Sendable {
        package internal(set) var pausedMsByListener: [String: Int64] = [:]
        /// Addresses beyond the first `labelsMax` are counted as `other`.
        package internal(set) var rejectedByAddress: [String: UInt64] = [:]
    }

    /// A token bucket, kept as what has been taken from it.
    private struct Usage {
        var amount: Double = 0
        var at: Instant = Instant(nanoseconds: 0)

        /// - Returns: milliseconds until the usage, with one more connection, is within the limit again.
        mutating func add(rate: Double, _ limits: Limits, now: Instant) -> Int64 {
            let capacity = rate > 0 ? max(1, rate * limits.burstSeconds) : 0
            let delayMax = Double(limits.delayMaxMs)
            amount = max(0, amount - rate * Double(now - at) / 1e9)
            // What was taken under a higher limit must not become a lasting debt.
            amount = min(amount, capacity + rate * delayMax / 1000) + 1
            at = now
            if amount <= capacity { return 0 }
            return Int64(min(delayMax, ((amount - capacity) / rate * 1000).rounded(.up)))
        }
    }

    private struct State {
        var limits: Limits = Limits()
        var broker: Usage = Usage()
        var listeners: [String: Usage] = [:]
        var addresses: [String: Usage] = [:]
        var numbers: Numbers = Numbers()
    }

    package static let labelsMax: Int = 100
    private static let addressesMax: Int = 50_000

    private let state: Mutex<State> = Mutex(State())

    package init() {}

    package var numbers: Numbers { state.withLock { $0.numbers } }

    package func update(_ limits: Limits) { state.withLock { $0.limits = limits } }

    /// Counts a new connection.
    /// - Parameter address: nil exempts the connection from the quotas of addresses.
    package func record(listener: String, address: String?, now: Instant) -> Verdict {
        state.withLock { state in
            let limits = state.limits
            if let address, let delay = Self.delay(of: address, &state, now: now) {
                let counts = state.numbers.rejectedByAddress
                let label = counts[address] != nil || counts.count < Self.labelsMax ? address : "other"
                state.numbers.rejectedByAddress[label, default: 0] += 1
                return .reject(afterMilliseconds: delay)
            }
            var pause: Int64 = 0
            if let rate = limits.broker, !limits.protectedListeners.contains(listener) {
                pause = state.broker.add(rate: rate, limits, now: now)
            }
            if let rate = limits.listeners[listener] {
                pause = max(
                    pause, state.listeners[listener, default: Usage()].add(rate: rate, limits, now: now))
            }
            if pause == 0 { return .accept }
            state.numbers.pausedMsByListener[listener, default: 0] += pause
            return .acceptAndPause(milliseconds: pause)
        }
    }

    /// - Returns: nil if the address is within its quota. A rejected connection does not count.
    private static func delay(of address: String, _ state: inout State, now: Instant) -> Int64? {
        let limits = state.limits
        guard !limits.quotas.isEmpty,
            let rate = limits.quotas[QuotaEntity(ip: .named(address.exact))]?.connectionCreationRate
                ?? limits.quotas[QuotaEntity(ip: .default)]?.connectionCreationRate
        else { return nil }
        if state.addresses.count >= addressesMax {
            // Forgets the half that has been quiet for longest; those addresses start with a full bucket.
            let median = state.addresses.values.map(\.at).sorted()[addressesMax / 2]
            state.addresses = state.addresses.filter { $0.value.at > median }
        }
        var usage = state.addresses[address] ?? Usage()
        let delay = usage.add(rate: rate, limits, now: now)
        if delay > 0 { usage.amount -= 1 }
        state.addresses[address] = usage
        return delay > 0 ? delay : nil
    }
}
