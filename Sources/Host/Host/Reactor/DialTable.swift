import BrokerRuntime
import Platform
import TLS
import Vocabulary

/// The connections that a loop is making. Confined to its loop.
///
/// A dial is `resolving` → `connecting`, to one address after the other → gone; or `failed` → gone, in the
/// loop's next turn, so that a logic that dials again at once cannot keep the loop in this one.
struct DialTable {
    struct Entry {
        enum Stage {
            case resolving
            case connecting(descriptor: Int32, address: String)
            case failed
        }

        let dial: Dial
        /// The end of the wait for DNS, and then of the time for connecting.
        var deadline: Instant
        var stage = Stage.resolving
        /// Those not tried yet.
        var addresses: [String] = []
        /// When to stop trying the address in hand.
        var due: Instant
        /// Why the last address failed.
        var reason: String
        /// The lookup has not finished; any addresses are from the previous DNS answer.
        var awaitsLookup = false
        var isRefused = false
        /// The socket is connected, and its TLS handshake is in progress.
        var tls: TLSSession?
    }

    private(set) var entries: [UInt32: Entry] = [:]
    private var last: UInt32 = 0
    /// Connections to an address from a previous DNS answer, until their dial's lookup finishes.
    private var unconfirmed: [UInt32: (key: ConnectionKey, address: String)] = [:]

    mutating func addUnconfirmed(_ number: UInt32, _ key: ConnectionKey, address: String) { unconfirmed[number] = (key, address) }

    mutating func takeUnconfirmed(_ number: UInt32) -> (key: ConnectionKey, address: String)? { unconfirmed.removeValue(forKey: number) }

    subscript(number: UInt32) -> Entry? {
        get { entries[number] }
        set { entries[number] = newValue }
    }

    /// - Returns: its number, which no other dial under way has.
    mutating func begin(_ dial: Dial, deadline: Instant) -> UInt32 {
        repeat { last &+= 1 } while entries[last] != nil
        entries[last] = Entry(dial: dial, deadline: deadline, due: deadline, reason: ResolverPool.Failure.timedOut.message(for: dial.host))
        return last
    }

    /// Those whose time is up, oldest first.
    func due(_ now: Instant) -> [UInt32] {
        if entries.isEmpty { return [] }
        return entries.filter { $0.value.due <= now }.map(\.key).sorted()
    }

    var nextDue: Instant { entries.values.map(\.due).min() ?? .distantFuture }
}
