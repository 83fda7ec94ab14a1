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
    /// Frames and kept pieces above these get storage of their own.
    private static var sharedFrameMax: Int { 64 << 10 }
    private static var sharedKeptMax: Int { 16 << 10 }

    func read(_ connection: SocketConnection) {
        guard connection.broker.wantsRead, !connection.awaitsPlace, !isFinishing else {
            return updateInterest(connection)
        }
        var budget = Self.turnBytesMax
        while budget > 0, connection.broker.hostIndex >= 0, connection.broker.wantsRead {
            let frameBytes = frameBytes(connection, connection.kept)
            if frameBytes > Self.sharedFrameMax, !mayReadOn(connection, frameBytes) { break }
            let isLarge = frameBytes > Self.sharedFrameMax || connection.keptCount > Self.sharedKeptMax
            let (asked, got) = isLarge ? readOwn(connection, frameBytes) : readShared(connection)
            if got <= 0 { break }
            budget -= got
            let isShort = got < asked
            // A short read has emptied the socket; a whole burst is enough for one turn. What a TLS session still holds
            // is read in the next one.
            if isShort || !(isLarge || connection.expectsLarge) { break }
        }
        updateInterest(connection)
    }

    private func readShared(_ connection: SocketConnection) -> (asked: Int, got: Int) {
        let kept = connection.keptCount
        if kept > 0 { shared.copyMemory(from: UnsafeRawBufferPointer(connection.kept)) }
        // While others wait for memory no more is read than a small frame needs to go on.
        let burst = connection.memory?.isShort ?? false ? Self.sharedKeptMax : shared.count - kept
        let room = connection.expectsLarge ? max(4, 64 - kept) : burst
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
        // `keep` made room for the frame and the next length behind it.
        let wanted = max(frameBytes, connection.keptCount) + 4
        let end = min(connection.storage.count, wanted, connection.keptCount + Self.turnBytesMax)
        let room = end - connection.keptCount
        let got = receive(
            connection,
            UnsafeMutableRawBufferPointer(rebasing: connection.storage[connection.keptCount..<end]))
        guard got > 0 else { return (room, got) }
        connection.keptCount += got
        if connection.keptCount >= frameBytes {
            process(connection, connection.kept)
        } else {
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
        let requestsBefore = connection.broker.requestCount
        let consumed = logic.received(connection.broker, bytes, now: now)
        if consumed > 0 { connection.greetBy = nil }
        if connection.broker.hasRequestElsewhere { connection.elsewhereBytes = consumed }
        // What a large request wants written need not wait for the next one to be read.
        if consumed > Self.sharedFrameMax { runEffects() }
        keep(
            connection, UnsafeMutableRawBufferPointer(rebasing: bytes[consumed...]), afterFrames: consumed > 0
        )
        guard id != .quorum, connection.broker.hostIndex >= 0 else { return }
        coalescedReads.didRead(connection, bytes: consumed, requests: Int(connection.broker.requestCount - requestsBefore), now: now.instant)
    }

    /// The connection may read again, perhaps: what was kept is handled first.
    func resume(_ connection: SocketConnection) {
        if connection.elsewhereBytes > 0, !connection.broker.hasRequestElsewhere {
            connection.elsewhereBytes = 0
            account(connection)
        }
        while connection.broker.hostIndex >= 0, connection.broker.wantsRead, !isFinishing {
            let frameBytes = frameBytes(connection, connection.kept)
            guard frameBytes > 0, connection.keptCount >= frameBytes else { break }
            let before = connection.keptCount
            process(connection, connection.kept)
            if connection.keptCount == before { break }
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
        if afterFrames || connection.expectsLarge {
            connection.expectsLarge =
                frameBytes > Self.sharedFrameMax
                || (rest.count < 4 && connection.storage.count > Self.sharedFrameMax)
        }
        guard rest.count > 0, !connection.broker.isClosing, connection.broker.hostIndex >= 0 else {
            if connection.storage.count > 0 { pool.give(connection.storage) }
            connection.storage = UnsafeMutableRawBufferPointer(start: nil, count: 0)
            connection.keptCount = 0
            return
        }
        let needed = capacity(frameBytes: frameBytes, keptCount: rest.count)
        let old = connection.storage
        let isWasteful = old.count > Self.sharedFrameMax && needed <= Self.sharedFrameMax
        if old.count < needed || isWasteful {
            guard let storage = pool.take(needed) else { return drop(connection) }
            storage.copyMemory(from: UnsafeRawBufferPointer(rest))
            connection.storage = storage
            if old.count > 0 { pool.give(old) }
        } else if rest.baseAddress != old.baseAddress {
            memmove(old.baseAddress!, rest.baseAddress!, rest.count)
        }
        connection.keptCount = rest.count
    }

    /// Room for the frame in hand and the next length.
    private func capacity(frameBytes: Int, keptCount: Int) -> Int {
        let isLarge = frameBytes > Self.sharedFrameMax || keptCount > Self.sharedKeptMax
        return isLarge ? max(frameBytes, keptCount) + 4 : keptCount + 4
    }

    /// Bytes of the frame that `bytes` begins with, its length field included; 0 when that is not known yet.
    /// Of a frame that the logic does not accept no more than its length is waited for.
    private func frameBytes(_ connection: SocketConnection, _ bytes: UnsafeMutableRawBufferPointer) -> Int {
        guard bytes.count >= 4 else { return 0 }
        let length = Int(Int32(bigEndian: bytes.loadUnaligned(as: Int32.self)))
        return logic.isAcceptable(frameLength: length, on: connection.broker) ? 4 + max(0, length) : 4
    }
}
