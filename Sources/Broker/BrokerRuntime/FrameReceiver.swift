/// Takes the frames of a connection that has left Kafka's protocol of requests and responses.
package protocol FrameReceiver: AnyObject {
    /// - Parameter frame: without its length, and valid only during the call.
    func receive(_ frame: UnsafeRawBufferPointer)
    /// More of a large frame has arrived.
    func didReceivePart()
    func connectionClosed()
}

extension FrameReceiver {
    package func didReceivePart() {}
}

extension BrokerConnection {
    package func switchProtocol(to receiver: any FrameReceiver) {
        (self.receiver, targetLoop) = (receiver, nil)
        output.keptCapacityMax = 128 << 10
    }

    /// Calls `body` for each complete frame at the start of `bytes`. A length outside `lengths` closes the connection.
    /// - Returns: the number of bytes consumed.
    @inline(__always)
    package func readFrames(
        _ bytes: UnsafeRawBufferPointer, lengths: ClosedRange<Int>, in turn: LoopTurn,
        _ body: (UnsafeRawBufferPointer) -> Void
    ) -> Int {
        var consumed = 0
        while !isClosing, bytes.count - consumed >= 4 {
            let length = Int(Int32(bigEndian: bytes.loadUnaligned(fromByteOffset: consumed, as: Int32.self)))
            if !lengths.contains(length) { turn.close(self) }
            guard !isClosing, bytes.count - consumed - 4 >= length else { break }
            body(UnsafeRawBufferPointer(rebasing: bytes[consumed + 4..<consumed + 4 + length]))
            consumed += 4 + length
        }
        return consumed
    }
}
