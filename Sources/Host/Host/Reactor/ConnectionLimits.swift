import Synchronization

/// How many connections there may be at once, over all loops: in all and by one address, as Kafka's
/// `max.connections` and `max.connections.per.ip`.
package final class ConnectionLimits: Sendable {
    /// The limit that was reached, by the property that sets it.
    package struct Refusal: Equatable, Sendable {
        package let property: String
        package static let total = Refusal(property: "max.connections")
        package static let address = Refusal(property: "max.connections.per.ip")

        package init(property: String) { self.property = property }
    }

    /// How connections count in the limits of a larger whole.
    package enum Share: Sendable {
        /// In its total only.
        case total
        /// In its total and by address.
        case all
        /// Like `all`, but they are admitted above its total, up to its ceiling: the inter-broker listener.
        case protected
    }

    private struct State {
        var totalMax: Int
        var perAddressMax: Int
        var overrides: [String: Int]
        var total = 0
        var reserve: ConnectionLimits?
        var refusals: Int = 0
        var byAddress: [String: Int] = [:]
    }

    private let ceiling: Int
    private let totalRefusal: Refusal
    private let perAddressRefusal: Refusal
    private let whole: ConnectionLimits?
    private let share: Share
    private let state: Mutex<State>

    /// - Parameters:
    ///   - overrides: `max.connections.per.ip.overrides`, by address.
    ///   - ceiling: what the descriptors allow, whatever `totalMax` is.
    ///   - totalRefusal: what is said where `totalMax` is another property's; so is `perAddressRefusal`.
    ///   - whole: limits that these connections count in too.
    package init(
        totalMax: Int = .max, perAddressMax: Int = .max, overrides: [String: Int] = [:], ceiling: Int = .max,
        totalRefusal: Refusal = .total, perAddressRefusal: Refusal = .address,
        within whole: ConnectionLimits? = nil, share: Share = .total
    ) {
        state = Mutex(State(totalMax: totalMax, perAddressMax: perAddressMax, overrides: overrides))
        self.ceiling = ceiling
        self.totalRefusal = totalRefusal
        self.perAddressRefusal = perAddressRefusal
        self.whole = whole
        self.share = share
    }

    package var count: Int { state.withLock { $0.total } }
    package var countMax: Int { state.withLock { min(ceiling, $0.totalMax) } }
    package var refusals: Int { state.withLock { $0.refusals } }
    func noteRefusal() { state.withLock { $0.refusals += 1 } }
    /// How many connections there are above the total.
    var excess: Int { state.withLock { max(0, $0.total - $0.totalMax) } }
    /// For brokers and admin commands that connect while the total is reached.
    package var reserve: ConnectionLimits? {
        get { state.withLock { $0.reserve } }
        set { state.withLock { $0.reserve = newValue } }
    }
    var isProtected: Bool { share == .protected }

    /// Whether a connection that counts in `other` takes up a place under the limit that caused the refusal.
    func competes(with other: ConnectionLimits?, for refusal: Refusal) -> Bool {
        other === self || refusal == whole?.totalRefusal && other?.whole === whole
    }

    package func update(totalMax: Int, perAddressMax: Int = .max, overrides: [String: Int] = [:]) {
        state.withLock { state in
            state.totalMax = totalMax
            state.perAddressMax = perAddressMax
            state.overrides = overrides
        }
    }

    /// Counts a connection of that peer, unless it is one too many.
    package func admit(_ address: String) -> Refusal? {
        // The whole first, outside the lock: what it has counted is given back when there is no room here.
        if let refusal = whole?.add(share == .total ? nil : address, isProtected: isProtected) { return refusal }
        let refusal = add(address, isProtected: false)
        if refusal != nil { whole?.remove(share == .total ? nil : address) }
        return refusal
    }

    package func release(_ address: String) {
        remove(address)
        whole?.remove(share == .total ? nil : address)
    }

    private func add(_ address: String?, isProtected: Bool) -> Refusal? {
        state.withLock { state in
            if state.total >= min(ceiling, isProtected ? .max : state.totalMax) { return totalRefusal }
            if let address {
                let count = state.byAddress[address, default: 0]
                if count >= state.overrides[address] ?? state.perAddressMax { return perAddressRefusal }
                state.byAddress[address] = count + 1
            }
            state.total += 1
            return nil
        }
    }

    private func remove(_ address: String?) {
        state.withLock { state in
            state.total -= 1
            guard let address else { return }
            let count = state.byAddress[address, default: 1]
            state.byAddress[address] = count == 1 ? nil : count - 1
        }
    }
}
