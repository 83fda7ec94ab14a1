import Synchronization
package import Vocabulary

/// What requests take in memory, over all loops: Kafka's `queued.max.request.bytes`.
///
/// Bytes count once they have come: a length that was only announced costs nobody anything. While less than half of
/// the bound is taken, everyone is read. From there on a large frame is read on only with a *place*, room for all
/// that it still lacks, so that whoever goes on can also end: half-read frames that each wait for what the others
/// hold would wait for ever. Where nobody has a place the next one gets it, however large it is.
package final class RequestMemory: Sendable {
    package enum Answer: Equatable {
        /// There is plenty.
        case free
        /// There is a place, taken from here on.
        case placed
        /// Not yet: `granted` is called once there is one.
        case waits
    }

    private struct Waiter {
        let bytes: Int
        let granted: @Sendable () -> Void
    }

    private struct State {
        var taken = 0
        /// Frames that have a place.
        var places = 0
        /// In the order in which they asked. Who fits goes before who does not, as long as the first is patient.
        var waiting: [Waiter] = []
        /// What the least of them needs.
        var leastWaiting = Int.max
        /// Since when the first of them is the first.
        var firstSince = Instant(nanoseconds: 0)
    }

    private let bytesMax: Int
    private let state = Mutex(State())
    private let short = Atomic(false)
    /// So long others go before the first that waits; then it is its turn, whoever else would fit.
    private static var patience: Int64 { 10_000_000_000 }

    package init(bytesMax: Int) { self.bytesMax = bytesMax }

    package var taken: Int { state.withLock { $0.taken } }
    /// Someone waits for a place.
    package var isShort: Bool { short.load(ordering: .relaxed) }

    /// Asks for a large frame to be read on.
    /// - Parameters:
    ///   - lacking: bytes of it that have not come.
    ///   - granted: called once, from any thread, when the answer is `waits`. Where nobody is left to use the place,
    ///     it is given back.
    package func ask(
        for lacking: Int, at now: Instant, granted: @escaping @Sendable () -> Void
    ) -> Answer {
        state.withLock { state in
            if state.waiting.isEmpty {
                if state.taken < bytesMax / 2 { return .free }
                state.firstSince = now
            }
            if !isFirstsTurn(state, now), fits(lacking, state) {
                state.taken += lacking
                state.places += 1
                return .placed
            }
            state.waiting.append(Waiter(bytes: lacking, granted: granted))
            state.leastWaiting = min(state.leastWaiting, lacking)
            short.store(true, ordering: .relaxed)
            return .waits
        }
    }

    /// More is held, or less.
    /// - Parameter endsPlace: the frame that had a place is done with.
    package func change(by bytes: Int, endsPlace: Bool = false, at now: Instant) {
        let granted = state.withLock { state in
            state.taken += bytes
            if endsPlace { state.places -= 1 }
            invariant(state.taken >= 0, "negative request memory: \(state.taken) bytes")
            invariant(state.places >= 0, "negative count of request memory reservations: \(state.places)")
            if state.waiting.isEmpty || !fits(state.leastWaiting, state) { return [Waiter]() }
            return takeFitting(&state, now)
        }
        for waiter in granted { waiter.granted() }
    }

    private func fits(_ bytes: Int, _ state: State) -> Bool {
        state.places == 0 || bytes <= bytesMax - state.taken
    }

    private func isFirstsTurn(_ state: State, _ now: Instant) -> Bool {
        !state.waiting.isEmpty && now - state.firstSince >= Self.patience
    }

    private func takeFitting(_ state: inout State, _ now: Instant) -> [Waiter] {
        var granted: [Waiter] = []
        var left: [Waiter] = []
        let isFirstsTurn = isFirstsTurn(state, now)
        for waiter in state.waiting {
            guard left.isEmpty || !isFirstsTurn, fits(waiter.bytes, state) else {
                left.append(waiter)
                continue
            }
            if left.isEmpty { state.firstSince = now }
            state.taken += waiter.bytes
            state.places += 1
            granted.append(waiter)
        }
        state.waiting = left
        state.leastWaiting = left.map(\.bytes).min() ?? .max
        short.store(!left.isEmpty, ordering: .relaxed)
        return granted
    }
}
