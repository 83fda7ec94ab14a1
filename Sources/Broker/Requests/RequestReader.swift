package import BrokerRuntime
import Messages
import Partitions

/// Splits the bytes of client connections into frames, and decides when each request may begin.
package final class RequestReader {
    /// The limit for requests without records. Decoded, they take many times their size in memory.
    private static let otherRequestBytesMax: Int = 16 << 20

    private let loop: LoopEnvironment
    private let connections: ClientConnections
    private let dispatcher: RequestDispatcher
    private let requestBytesMax: Int
    private var shares: TurnShares = TurnShares()

    package init(loop: LoopEnvironment, connections: ClientConnections, dispatcher: RequestDispatcher) {
        self.loop = loop
        self.connections = connections
        self.dispatcher = dispatcher
        requestBytesMax = loop.broker.config.socketRequestMaxBytes
    }

    package static func isAcceptable(frameLength: Int, max: Int) -> Bool {
        frameLength >= 8 && frameLength <= max
    }

    /// Dispatches the complete frames at the start of `bytes`. Consecutive Produce requests are staged, and
    /// appended with one write per partition.
    /// - Returns: the number of bytes consumed.
    package func read(_ bytes: UnsafeMutableRawBufferPointer, from connection: BrokerConnection) -> Int {
        var consumed = 0
        var needsMoreBytes = false
        repeat {
            connections.quotas.timing(connection) {
                needsMoreBytes = readFrames(bytes, &consumed, connection)
                dispatcher.flush()
            }
            // Requests with acks=0 free their in-flight slots without a response that would wake the host.
        } while !needsMoreBytes && connection.wantsRead
        // The state of a SASL exchange cannot move to another loop.
        if !connection.client.isAuthenticationComplete { connection.targetLoop = nil }
        // The host moves only a dirty connection, and with acks=0 no response makes it one.
        if consumed > 0, connection.targetLoop != nil { loop.turn.markDirty(connection) }
        return consumed
    }

    package func beginTurn() { shares.beginTurn() }

    /// Resumes a few of the connections that used up their share of a turn.
    package func resumeDeferred() {
        let (resumed, areOthersWaiting) = shares.resume()
        for connection in resumed { loop.turn.markDirty(connection) }
        if areOthersWaiting { loop.post(Mail(ResumeReading(), to: loop.id)) }
    }

    /// - Returns: false if the connection may not be read further for now.
    private func readFrames(
        _ bytes: UnsafeMutableRawBufferPointer, _ consumed: inout Int, _ connection: BrokerConnection
    ) -> Bool {
        while connection.wantsRead {
            if connection.receiver != nil { return true }
            let available = bytes.count - consumed - 4
            guard available >= 0 else { return true }
            let length = Int(Int32(bigEndian: bytes.loadUnaligned(fromByteOffset: consumed, as: Int32.self)))
            if connection.client.admittedUntil <= loop.now {
                switch authenticate(bytes, &consumed, length: length, connection) {
                case .dispatch: break
                case .consumed: continue
                case .refused, nil: return true
                }
            }
            guard accepts(length, max: requestBytesMax, connection), available >= 2 else { return true }
            let apiKey = bytes.loadUnaligned(fromByteOffset: consumed + 4, as: Int16.self).bigEndian
            let isProduce = apiKey == ApiKey.produce.rawValue
            guard isProduce || accepts(length, max: Self.otherRequestBytesMax, connection),
                available >= length
            else { return true }
            // This request must see the effects of the Produce requests before it.
            if !isProduce { dispatcher.flush() }
            if connection.isClosing { return true }
            if !isProduce, !shares.allows(connection, isFollowed: available > length) {
                if shares.wait(connection) { loop.post(Mail(ResumeReading(), to: loop.id)) }
                return false
            }
            let frame = UnsafeMutableRawBufferPointer(rebasing: bytes[consumed + 4..<consumed + 4 + length])
            connection.client.delayedRequest?.nextRequestArrived(
                apiKey: apiKey, frame: UnsafeRawBufferPointer(frame))
            guard connection.mayBegin(overlapping: isProduce && mayOverlap(on: connection)) else {
                return false
            }
            if isProduce { connection.client.produceTopologyVersion = loop.topology.version }
            consumed += 4 + length
            let queued = connection.output.byteCount
            dispatcher.dispatch(frame, from: connection)
            if !isProduce { shares.charge(connection, bytes: length + connection.output.byteCount - queued) }
        }
        return false
    }

    /// - Returns: nil if the frame is incomplete.
    @inline(never)
    private func authenticate(
        _ bytes: UnsafeMutableRawBufferPointer, _ consumed: inout Int, length: Int,
        _ connection: BrokerConnection
    ) -> ClientAuthenticator.Admission? {
        let authenticator = connections.authenticator
        let max = authenticator.frameBytesMax(on: connection) ?? requestBytesMax
        guard (0...max).contains(length) else {
            return authenticator.refuse(
                connection, "a request of \(length) bytes before authentication; the limit is \(max)")
        }
        let start = consumed + 4
        guard bytes.count - start >= length else { return nil }
        let frame = UnsafeRawBufferPointer(rebasing: bytes[start..<start + length])
        let admission = authenticator.admit(frame, from: connection)
        if admission == .consumed { consumed = start + length }
        return admission
    }

    /// Produce requests overlap only while their partitions are routed the same way. After a metadata change, a
    /// batch could reach the new leader before an earlier one has failed at the old leader, so the connection
    /// first waits for its outstanding responses.
    private func mayOverlap(on connection: BrokerConnection) -> Bool {
        connection.client.produceTopologyVersion == loop.topology.version || !connection.hasRepliesOutstanding
            || connection.bytesAtPeers + connection.bytesAtDisks == 0
                && !loop.routes.forwards(for: connection.client.origin)
    }

    private func accepts(_ length: Int, max: Int, _ connection: BrokerConnection) -> Bool {
        if Self.isAcceptable(frameLength: length, max: max) { return true }
        connections.reject(
            connection, "Closed a connection that sent an invalid request size.",
            [("frame.bytes", "\(length)"), ("frame.bytes.max", "\(max)")])
        return false
    }
}

/// From a loop to itself: the connections that have had their share of a turn may continue.
package struct ResumeReading: LoopMessage {}
