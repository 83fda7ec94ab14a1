import BrokerRuntime
import CLinux
import Glibc
import Partitions
import TLS
import Vocabulary

/// From the socket to the logic, without a copy where frames are large.
///
/// Bursts of small frames are read into the loop's shared buffer, behind the piece of a frame kept from
/// before, and handled there. A large frame gets storage of its own, and each read asks for exactly what it
/// lacks and the next length.
extension LoopThread {
    func read(_ connection: SocketConnection) {
        guard connection.broker.wantsRead, !connection.charge.isWaiting, !isFinishing else {
            return updateInterest(connection)
        }
        var budget = SocketConnection.turnBytesMax
        while budget > 0, connection.broker.hostIndex >= 0, connection.broker.wantsRead {
            let frameBytes = frameBytes(connection, connection.input.bytes)
            if frameBytes > FrameBuffer.sharedFrameMax, !mayReadOn(connection, frameBytes) { break }
            let isLarge = FrameBuffer.isLarge(frameBytes: frameBytes, keptCount: connection.input.count)
            let (asked, got) = isLarge ? readOwn(connection, frameBytes) : readShared(connection)
            if got <= 0 { break }
            budget -= got
            // A short read has emptied the socket. What a TLS session still holds is read in the next turn.
            if got < asked { break }
        }
        updateInterest(connection)
    }

    private func readShared(_ connection: SocketConnection) -> (asked: Int, got: Int) {
        let kept = connection.input.count
        if kept > 0 { shared.copyMemory(from: UnsafeRawBufferPointer(connection.input.bytes)) }
        // While others wait for memory no more is read than a small frame needs to go on.
        let burst = connection.memory?.isShort ?? false ? FrameBuffer.sharedKeptMax : shared.count - kept
        let room = connection.input.expectsLarge ? max(4, 64 - kept) : burst
        let got = receive(connection, UnsafeMutableRawBufferPointer(rebasing: shared[kept..<kept + room]))
        guard got > 0 else { return (room, got) }
        if connection.isNew {
            connection.isNew = false
            if got >= 2, shared[0] == ServerHandshake.firstByte, shared[1] == 3, connection.limits != nil {
                refuse(connection, .tlsOnPlaintextPort)
                return (room, -1)
            }
        }
        process(connection, UnsafeMutableRawBufferPointer(rebasing: shared[..<(kept + got)]))
        return (room, got)
    }

    private func readOwn(_ connection: SocketConnection, _ frameBytes: Int) -> (asked: Int, got: Int) {
        let space = connection.input.freeSpace(frameBytes: frameBytes, limit: SocketConnection.turnBytesMax)
        let (room, got) = (space.count, receive(connection, space))
        guard got > 0 else { return (room, got) }
        connection.input.received(got)
        if connection.input.count >= frameBytes {
            process(connection, connection.input.bytes)
        } else {
            connection.broker.receiver?.didReceivePart()
            account(connection)
        }
        return (room, got)
    }

    /// - Returns: how many bytes came; 0 or less: none, and the connection may be gone.
    private func receive(_ connection: SocketConnection, _ room: UnsafeMutableRawBufferPointer) -> Int {
        if let tls = connection.tls { return decrypt(connection, tls, into: room) }
        while true {
            let count = nt_receive(connection.descriptor, room.baseAddress, room.count)
            if count > 0 {
                connection.lastActive = now.instant
                return count
            }
            if count < 0, errno == EINTR { continue }
            if count == 0 || errno != EAGAIN { drop(connection) }
            return -1
        }
    }

    private func decrypt(_ connection: SocketConnection, _ tls: TLSSession, into room: UnsafeMutableRawBufferPointer) -> Int {
        switch tls.read(into: room) {
        case .done(let count) where count > 0:
            connection.lastActive = now.instant
            return count
        case .wantsRead, .wantsWrite: break
        case .done, .closed, .failed: drop(connection)
        }
        return -1
    }

    /// Hands the bytes to the logic and keeps what it leaves.
    func process(_ connection: SocketConnection, _ bytes: UnsafeMutableRawBufferPointer) {
        if connection.mayBeKafkaClient, handOverIfKafkaClient(connection, bytes) { return }
        let (requestsBefore, isLoggingIn) = (connection.broker.requestCount, connection.broker.awaitsAuthentication)
        let consumed = logic.received(connection.broker, bytes, now: now)
        if consumed > 0, connection.greetBy != nil, !greeted(by: connection, isLoggingIn: isLoggingIn) { return }
        if connection.broker.hasRequestElsewhere { connection.charge.forwardedBytes = consumed }
        // Writes and replication wait for the end of the turn, so that they are few and large, unless the turn is long.
        gatheredBytes += consumed
        if gatheredBytes >= Self.gatheredBytesMax { runEffects() }
        keep(
            connection, UnsafeMutableRawBufferPointer(rebasing: bytes[consumed...]), afterFrames: consumed > 0
        )
        guard id != .quorum, connection.broker.hostIndex >= 0 else { return }
        coalescedReads.didRead(connection, bytes: consumed, requests: Int(connection.broker.requestCount - requestsBefore), now: now.instant)
    }

    /// The connection may read again, perhaps: what was kept is handled first.
    func resume(_ connection: SocketConnection) {
        if connection.charge.forwardedBytes > 0, !connection.broker.hasRequestElsewhere {
            connection.charge.forwardedBytes = 0
            account(connection)
        }
        while connection.broker.hostIndex >= 0, connection.broker.wantsRead, !isFinishing {
            let frameBytes = frameBytes(connection, connection.input.bytes)
            guard frameBytes > 0, connection.input.count >= frameBytes else { break }
            let before = connection.input.count
            process(connection, connection.input.bytes)
            if connection.input.count == before { break }
        }
        updateInterest(connection)
    }

    /// Keeps `rest`, which may lie in the shared buffer or in the connection's own storage.
    private func keep(
        _ connection: SocketConnection, _ rest: UnsafeMutableRawBufferPointer, afterFrames: Bool
    ) {
        let frameBytes = frameBytes(connection, rest)
        if afterFrames { connection.seenCount = nil }
        defer { account(connection, isFrameOver: afterFrames) }
        if afterFrames || connection.input.expectsLarge {
            connection.input.predictNext(frameBytes: frameBytes, keptCount: rest.count)
        }
        guard rest.count > 0, !connection.broker.isClosing, connection.broker.hostIndex >= 0 else {
            return connection.input.release(to: &pool)
        }
        if !connection.input.keep(rest, frameBytes: frameBytes, pool: &pool) { drop(connection) }
    }

    /// Bytes of the frame that `bytes` begins with, its length field included; 0 when that is not known yet.
    /// Of a frame that the logic does not accept no more than its length is waited for.
    private func frameBytes(_ connection: SocketConnection, _ bytes: UnsafeMutableRawBufferPointer) -> Int {
        guard bytes.count >= 4 else { return 0 }
        let length = Int(Int32(bigEndian: bytes.loadUnaligned(as: Int32.self)))
        return logic.isAcceptable(frameLength: length, on: connection.broker) ? 4 + max(0, length) : 4
    }
}
