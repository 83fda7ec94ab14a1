package import Loops
import Messages
import Partitions
package import Vocabulary

/// From bytes to requests: whole frames are handled where they lie.
extension DataLoop {
    /// Bytes have come in, beginning at the first one not consumed before.
    ///
    /// The buffer may be changed in place (offsets are stamped into record batches); it is not kept.
    /// - Returns: how many bytes were consumed: whole frames. The host keeps the rest and calls again with more behind it.
    package func received(
        _ connection: BrokerConnection, _ bytes: UnsafeMutableRawBufferPointer, now: Moment
    ) -> Int {
        turn(to: now)
        topology = broker.topology.current(seen: topology)
        if connection.client.isToPeer { return receivedFromPeer(connection, UnsafeRawBufferPointer(bytes)) }
        var consumed = 0
        var isUsedUp: Bool
        repeat {
            isUsedUp = handleFrames(connection, bytes, &consumed)
            flushProduce()
            // A connection stopped by its requests in flight goes on at once where they wanted no answer: no answer
            // that is sent will call the host back to what is left here.
        } while !isUsedUp && connection.wantsRead
        finishTurn()
        return consumed
    }

    /// Of a request that brings no records. What it names takes many times its bytes in memory.
    private static let otherRequestBytesMax = 16 << 20

    /// - Returns: whether it was for want of a whole frame that it stopped, and not for the connection's sake.
    private func handleFrames(
        _ connection: BrokerConnection, _ bytes: UnsafeMutableRawBufferPointer, _ consumed: inout Int
    ) -> Bool {
        while connection.wantsRead {
            guard bytes.count - consumed >= 4 else { return true }
            let length = Int(Int32(bigEndian: bytes.loadUnaligned(fromByteOffset: consumed, as: Int32.self)))
            guard Self.isAcceptable(frameLength: length, max: broker.config.socketRequestMaxBytes) else {
                refuseFrame(connection, length: length, max: broker.config.socketRequestMaxBytes)
                return true
            }
            guard bytes.count - consumed >= 6 else { return true }
            let apiKey = bytes.loadUnaligned(fromByteOffset: consumed + 4, as: Int16.self).bigEndian
            let isProduce = apiKey == ApiKey.produce.rawValue
            guard isProduce || length <= Self.otherRequestBytesMax else {
                refuseFrame(connection, length: length, max: Self.otherRequestBytesMax)
                return true
            }
            guard bytes.count - consumed - 4 >= length else { return true }
            if !isProduce { flushProduce() }  // What stands before it in the burst must be seen by it.
            if connection.isClosing { return true }
            if !isProduce, !shares.allows(connection, isFollowed: bytes.count - consumed - 4 > length) {
                if shares.wait(connection) { emit(.post(.data(.shareOut, to: id))) }
                return false
            }
            let frame = UnsafeMutableRawBufferPointer(rebasing: bytes[consumed + 4..<consumed + 4 + length])
            if connection.client.waitingFetch != nil, endsWait(apiKey, frame, on: connection) { endWait(of: connection) }
            guard connection.mayBegin(overlapping: isProduce) else { return false }
            consumed += 4 + length
            let queued = connection.output.byteCount
            handle(connection, frame)
            let answered = connection.output.byteCount - queued
            if !isProduce { shares.charge(connection, bytes: length + answered) }
            noteAnswered(answered)
        }
        return false
    }

    /// What a client asks behind a fetch that waits would wait as well. Not another fetch: who has two under way would have each end the other.
    private func endsWait(_ apiKey: Int16, _ frame: UnsafeMutableRawBufferPointer, on connection: BrokerConnection) -> Bool {
        connection.client.isFromPeer || apiKey != ApiKey.fetch.rawValue || FetchRequestFrame.closesSession(frame.bytes)
    }

    /// Whether a frame may announce that length. The host asks before it keeps a byte of it.
    package func isAcceptable(frameLength: Int, on connection: BrokerConnection) -> Bool {
        if connection.client.isToPeer { return isAcceptable(answerLength: frameLength) }
        return Self.isAcceptable(frameLength: frameLength, max: broker.config.socketRequestMaxBytes)
    }

    package static func isAcceptable(frameLength: Int, max: Int) -> Bool { frameLength >= 8 && frameLength <= max }

    private func refuseFrame(_ connection: BrokerConnection, length: Int, max: Int) {
        refuse(
            connection, "Closed a connection that sent an invalid request size.",
            [("frame.bytes", String(length)), ("frame.bytes.max", String(max))])
    }
}
