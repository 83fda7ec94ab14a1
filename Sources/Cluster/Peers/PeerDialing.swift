import BrokerRuntime
import Vocabulary

/// Which addresses are to be reached, and when each is dialed next.
struct PeerDialing {
    private enum Standing {
        case idle(next: Instant)
        case underWay(token: UInt64)
        case connected(UInt64)
        /// It was ourselves.
        case never
    }

    /// This address is retried at least four times a second.
    var urgent: PeerAddress?
    private var targets = [PeerAddress: (standing: Standing, failures: Int)]()
    private var addresses = [UInt64: PeerAddress]()  // By token.
    private var reasons = [PeerAddress: String]()
    private var nextToken: UInt64 = 1
    private var chance: SeededGenerator

    /// Waits between two attempts: doubled each time, less up to a half by chance, so that two who come up together do not collide.
    private static let backoffMs: ClosedRange<Int64> = 50...1000

    init(chance: SeededGenerator) { self.chance = chance }

    /// These are to be reached from now on.
    /// - Parameter connection: the one that was dialed there and stands already.
    @_optimize(none)
    mutating func setTargets(_ wanted: [PeerAddress], now: Instant, connection: (PeerAddress) -> UInt64?) {
        for address in targets.keys where !wanted.contains(address) { (targets[address], reasons[address]) = (nil, nil) }
        for address in wanted where targets[address] == nil {
            targets[address] = (connection(address).map { .connected($0) } ?? .idle(next: now), 0)
        }
    }

    /// What to dial now.
    /// - Parameter tlsListener: by the number of failures since the last connection.
    mutating func takeDue(now: Instant, tlsListener: (_ failures: Int) -> String? = { _ in nil }) -> [Dial] {
        guard let next = nextDial, next <= now else { return [] }
        let due = targets.compactMap { if case .idle(let next) = $0.value.standing, next <= now { $0.key } else { nil } }
        return due.sorted { ($0.host, $0.port) < ($1.host, $1.port) }.map { address in
            defer { nextToken += 1 }
            addresses[nextToken] = address
            targets[address]!.standing = .underWay(token: nextToken)
            return Dial(token: nextToken, host: address.host, port: address.port, tlsListener: tlsListener(failures(at: address)))
        }
    }

    func failures(at address: PeerAddress) -> Int { targets[address]?.failures ?? 0 }

    /// The addresses of other brokers that are to be reached, sorted.
    var wanted: [PeerAddress] {
        targets.compactMap { if case .never = $0.value.standing { nil } else { $0.key } }.sorted { ($0.host, $0.port) < ($1.host, $1.port) }
    }

    /// Why the last attempt failed, unless one has succeeded since.
    func failure(at address: PeerAddress) -> String? { reasons[address] }

    mutating func noteFailure(at address: PeerAddress, _ reason: String) { if targets[address] != nil { reasons[address] = reason } }

    var nextDial: Instant? {
        targets.values.compactMap { if case .idle(let next) = $0.standing { next } else { nil } }.min()
    }

    /// That connection stands, or could not be made.
    /// - Returns: nil when nobody waits for it any more.
    mutating func ended(_ token: UInt64) -> PeerAddress? {
        guard let address = addresses.removeValue(forKey: token), case .underWay(token)? = targets[address]?.standing
        else { return nil }
        return address
    }

    mutating func connected(_ address: PeerAddress, by connection: UInt64) {
        targets[address]?.standing = .connected(connection)
    }

    /// Who is there has said who it is.
    mutating func greeted(at address: PeerAddress) {
        targets[address]?.failures = 0
        reasons[address] = nil
    }

    /// The other end is ourselves: it need not be dialed again.
    mutating func foundMyself(at address: PeerAddress) { targets[address]?.standing = .never }

    mutating func lost(_ address: PeerAddress, _ connection: UInt64, now: Instant) {
        if case .connected(connection)? = targets[address]?.standing { retry(address, now: now) }
    }

    mutating func retry(_ address: PeerAddress, now: Instant) {
        guard let failures = targets[address]?.failures else { return }
        let wait = min(address == urgent ? 250 : Self.backoffMs.upperBound, Self.backoffMs.lowerBound << Int64(min(failures, 10)))
        let milliseconds = Int64.random(in: wait / 2...wait, using: &chance)
        targets[address] = (.idle(next: now.adding(milliseconds: milliseconds)), failures + 1)
    }
}
