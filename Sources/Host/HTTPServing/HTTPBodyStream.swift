import Platform

/// The body of a response that is written piece by piece, by another thread than the server's.
///
/// One piece is in transit at a time, so a slow client slows the writer down.
package final class HTTPBodyStream: Sendable {
    private struct State {
        var deliver: (@Sendable ([UInt8]?) -> Void)?
        var isWriting: Bool = false
        var isClosed: Bool = false
    }

    private let state: Monitor<State> = Monitor(State())

    package init() {}

    package var isClosed: Bool { state.withLock { $0.isClosed } }

    /// Blocks until the previous piece has been sent.
    /// - Returns: false if the connection is closed.
    @discardableResult
    package func write(_ bytes: [UInt8]) -> Bool { bytes.isEmpty ? !isClosed : deliver(bytes) }

    package func end() { _ = deliver(nil) }

    private func deliver(_ bytes: [UInt8]?) -> Bool {
        let ready: State = state.wait { state in
            guard state.isClosed || state.deliver != nil && !state.isWriting else { return nil }
            state.isWriting = true
            return state
        }
        if !ready.isClosed { ready.deliver?(bytes) }
        return !ready.isClosed
    }

    // MARK: - For the server

    /// - Parameter deliver: receives nil at the end.
    func open(_ deliver: @escaping @Sendable ([UInt8]?) -> Void) { update { $0.deliver = deliver } }
    func didSend() { update { $0.isWriting = false } }
    func close() { update { ($0.isClosed, $0.deliver) = (true, nil) } }

    private func update(_ change: (inout State) -> Void) {
        state.withLock(change)
        state.wakeAll()
    }
}
