import BrokerRuntime
import CLinux
import CommitLog
import Glibc
import Logging
import Ports
import TLS
import Vocabulary

/// Writes the output of one loop's connections to their sockets. Bytes and small file regions are gathered into one
/// send, and larger regions use `sendfile`. With TLS everything is gathered, so that its records are full.
final class SocketSender {
    /// What one connection's output waits for.
    struct State {
        /// The socket took less than was offered.
        fileprivate(set) var isBlocked: Bool = false
        fileprivate var pages: Pages = .none
        /// Its last send is in the `SubmissionBatch`, and then what the socket did not take of it.
        var isBatched: Bool = false
        var unsent: [UInt8]?

        mutating func becameWritable() { isBlocked = false }

        mutating func pagesLoaded() {
            if case .loading(let file, let end) = pages { pages = .loaded(file, end: end) }
        }
    }

    fileprivate enum Pages {
        case none
        /// Another thread reads a cold range into the page cache.
        case loading(FileID, end: Int64)
        /// The range is sent even if the page cache has lost it again.
        case loaded(FileID, end: Int64)
    }

    enum Outcome {
        case drained, waits, failed
        /// The connection has had its share of this turn.
        case yields
    }

    private enum Progress: Equatable {
        case sent(Int)
        case waits, gone
    }

    private static let sendfileFrom: Int = 16 << 10
    private static let sendfileChunk: Int = 1 << 20

    var batch: SubmissionBatch?
    private let context: LoopContext
    private let mailbox: Mailbox<HostMessage>
    private let scratch: UnsafeMutableRawBufferPointer = .allocate(byteCount: 256 << 10, alignment: 4096)
    private let pieces: UnsafeMutableBufferPointer<iovec> = .allocate(capacity: 512)
    private var loan: SegmentTail.Loan = SegmentTail.Loan()
    private var now: Instant = Instant(nanoseconds: 0)

    init(context: LoopContext, mailbox: Mailbox<HostMessage>) {
        (self.context, self.mailbox) = (context, mailbox)
    }

    deinit {
        scratch.deallocate()
        pieces.deallocate()
    }

    func send(_ connection: SocketConnection, now: Instant) -> Outcome {
        self.now = now
        if connection.sending.isBlocked { return .waits }
        if connection.sending.isBatched, !connection.broker.output.isEmpty || !Self.staysOpen(connection) {
            batch?.submit()
        }
        if connection.sending.unsent != nil, let outcome = sendUnsent(connection) { return outcome }
        if let tls = connection.tls, tls.hasUnsentOutput {
            if written(connection, tls.flush()) == .gone { return .failed }
            if connection.sending.isBlocked { return .waits }
        }
        if case .loading = connection.sending.pages { return .waits }
        let output = connection.broker.output
        var budget = 2 * SocketConnection.turnBytesMax
        while let (first, isLast) = output.first() {
            guard budget > 0, !connection.sending.isBatched else { return .yields }
            let progress: Progress
            if let tls = connection.tls {
                batch?.submit()
                progress = sendEncrypted(connection, tls)
            } else if isLast, case .bytes(let bytes) = first {
                progress = send(
                    UnsafeRawBufferPointer(rebasing: bytes.prefix(SocketConnection.turnBytesMax)),
                    to: connection)
            } else if case .region(let region) = first, Self.suitsSendfile(region) {
                batch?.submit()
                progress = sendFile(connection, region)
            } else {
                progress = sendGathered(connection)
            }
            switch progress {
            case .sent(let count): budget -= count
            case .waits: return .waits
            case .gone: return .failed
            }
        }
        return output.isEmpty ? .drained : .waits
    }

    /// Call before the connection's socket is closed, or its unsent output is looked at.
    func submit(_ connection: SocketConnection) { if connection.sending.isBatched { batch?.submit() } }

    func submitIfDue(at now: Instant) { if let batch, batch.due <= now { batch.submit() } }

    private static func staysOpen(_ connection: SocketConnection) -> Bool {
        !connection.broker.isClosing && connection.broker.targetLoop == nil && !connection.hasPeerClosed
    }

    /// Nil once all is sent.
    private func sendUnsent(_ connection: SocketConnection) -> Outcome? {
        guard let bytes = connection.sending.unsent else { return nil }
        let sent: Int = Glibc.send(
            connection.descriptor, bytes, bytes.count, Int32(MSG_NOSIGNAL | MSG_DONTWAIT))
        if sent < 0 { return blockedOrGone(connection) == .gone ? .failed : .waits }
        connection.sending.isBlocked = sent < bytes.count
        connection.sending.unsent = sent < bytes.count ? Array(bytes[sent...]) : nil
        return sent < bytes.count ? .waits : nil
    }

    /// Sends the first of `pieces`.
    private func sendPieces(_ count: Int, total: Int, isFollowed: Bool, to connection: SocketConnection)
        -> Progress
    {
        if let batch, total <= SubmissionBatch.operationBytesMax, !isFollowed, Self.staysOpen(connection) {
            batch.add(pieces.baseAddress!, count: count, of: connection, now: now)
            return consumed(connection, total, of: total)
        }
        // Small responses must not wait for large ones.
        batch?.submit()
        let sent = nt_send(connection.descriptor, pieces.baseAddress, Int32(count), isFollowed ? 1 : 0)
        return sent < 0 ? blockedOrGone(connection) : consumed(connection, sent, of: total)
    }

    private static func suitsSendfile(_ region: FileRegion) -> Bool {
        region.byteCount >= sendfileFrom && region.writtenCount >= sendfileFrom
    }

    // MARK: - Bytes and small regions

    private func sendGathered(_ connection: SocketConnection) -> Progress {
        var count = 0
        var total = 0
        var used = 0  // Of `scratch`, by regions.
        var isFollowed = false
        var failure: Progress?
        defer { loan.end() }
        connection.broker.output.forEachPiece { piece in
            if count == pieces.count || total >= SocketConnection.turnBytesMax {
                isFollowed = true
                return false
            }
            switch piece {
            case .bytes(let bytes):
                pieces[count] = iovec(
                    iov_base: UnsafeMutableRawPointer(mutating: bytes.baseAddress!), iov_len: bytes.count)
                total += bytes.count
            case .region(let region):
                // A tail's pieces have at least a block, apart from the first and the last.
                let wanted = min(region.byteCount, (pieces.count - count - 2) * SegmentTail.blockBytes)
                let before = loan.pieces.count
                if wanted > 0, region.lend(wanted, to: &loan) {
                    for piece in loan.pieces[before...] {
                        pieces[count] = iovec(
                            iov_base: UnsafeMutableRawPointer(mutating: piece.baseAddress),
                            iov_len: piece.count)
                        count += 1
                    }
                    total += wanted
                    isFollowed = wanted < region.byteCount
                    return !isFollowed
                }
                guard count == 0 || !Self.suitsSendfile(region) && used + region.byteCount <= scratch.count
                else {
                    isFollowed = true
                    return false
                }
                let room = UnsafeMutableRawBufferPointer(rebasing: scratch[used...].prefix(region.byteCount))
                switch readRegion(connection, region, into: room, mayWait: count == 0) {
                case .sent:
                    pieces[count] = iovec(iov_base: room.baseAddress, iov_len: room.count)
                    used += room.count
                    total += room.count
                    isFollowed = room.count < region.byteCount
                case let other:
                    if count == 0 || other == .gone { failure = other }
                    isFollowed = true
                    return false
                }
            }
            count += 1
            return !isFollowed
        }
        if let failure { return failure }
        return sendPieces(count, total: total, isFollowed: isFollowed, to: connection)
    }

    /// Fills `room` from the start of the region, from the page cache if it lies there.
    private func readRegion(
        _ connection: SocketConnection, _ region: FileRegion, into room: UnsafeMutableRawBufferPointer,
        mayWait: Bool
    ) -> Progress {
        do throws(DiskError) {
            if let disk = region.disk as? PosixDisk, !isWarm(connection, region, room.count) {
                if try region.read(into: room, mayWait: false) == room.count {
                    return .sent(room.count)
                }
                return mayWait
                    ? warm(
                        connection, disk, region, min(region.byteCount, max(room.count, Self.sendfileChunk)))
                    : .waits
            }
            if try region.read(into: room) == room.count {
                return .sent(room.count)
            }
            return unreadable(connection, region, nil)
        } catch { return unreadable(connection, region, error) }
    }

    // MARK: - TLS

    private func sendEncrypted(_ connection: SocketConnection, _ tls: TLSSession) -> Progress {
        let output = connection.broker.output
        let batchMax = min(scratch.count, TLSSession.writeBytesMax)
        let batch: UnsafeRawBufferPointer
        if case (.bytes(let bytes), let isLast)? = output.first(), isLast || bytes.count >= batchMax {
            batch = UnsafeRawBufferPointer(rebasing: bytes.prefix(batchMax))
        } else {
            var used = 0
            var failure: Progress?
            output.forEachPiece { piece in
                let room = scratch[used..<batchMax]
                switch piece {
                case .bytes(let bytes):
                    let part = UnsafeRawBufferPointer(rebasing: bytes.prefix(room.count))
                    UnsafeMutableRawBufferPointer(rebasing: room).copyMemory(from: part)
                    used += part.count
                case .region(let region):
                    let part = UnsafeMutableRawBufferPointer(rebasing: room.prefix(region.byteCount))
                    let progress = readRegion(connection, region, into: part, mayWait: used == 0)
                    guard case .sent = progress else {
                        if used == 0 || progress == .gone { failure = progress }
                        return false
                    }
                    used += part.count
                }
                return used < batchMax
            }
            if let failure { return failure }
            batch = UnsafeRawBufferPointer(rebasing: scratch[..<used])
        }
        let progress = written(connection, tls.write(batch))
        // What the socket has not taken waits in the session.
        if progress != .gone { output.consume(batch.count) }
        return progress
    }

    private func written(_ connection: SocketConnection, _ outcome: TLSSession.Outcome) -> Progress {
        connection.lastActive = now
        switch outcome {
        case .done(let count): return .sent(count)
        case .wantsWrite:
            connection.sending.isBlocked = true
            return .waits
        case .wantsRead, .closed, .failed: return .gone
        }
    }

    // MARK: - Large regions

    private func sendFile(_ connection: SocketConnection, _ region: FileRegion) -> Progress {
        let chunk = min(region.writtenCount, Self.sendfileChunk)
        guard let disk = region.disk as? PosixDisk else { return sendCopied(connection, region) }
        do throws(DiskError) {
            let isWarm = isWarm(connection, region, chunk)
            func transfer(_ file: Int32) throws(DiskError) -> Int {
                if !isWarm, !PosixDisk.isResident(file, region.position, chunk) { return -2 }
                while true {
                    let sent = nt_sendfile(connection.descriptor, file, region.position, chunk)
                    if sent >= 0 || errno != EINTR { return sent }
                }
            }
            let sent =
                try isWarm
                ? disk.withDescriptor(region.file, "sendfile", transfer)
                : disk.withOpenDescriptor(region.file, "sendfile", transfer) ?? -2
            if sent == -2 { return warm(connection, disk, region, chunk) }
            if sent < 0 {
                if errno == EIO { return unreadable(connection, region, disk.error("sendfile", region.file)) }
                return blockedOrGone(connection)
            }
            if sent == 0 { return unreadable(connection, region, nil) }
            return consumed(connection, sent, of: chunk)
        } catch { return unreadable(connection, region, error) }
    }

    /// For disks that have no descriptors.
    private func sendCopied(_ connection: SocketConnection, _ region: FileRegion) -> Progress {
        let room = UnsafeMutableRawBufferPointer(rebasing: scratch[..<min(scratch.count, region.byteCount)])
        do throws(DiskError) {
            guard try region.read(into: room) == room.count else {
                return unreadable(connection, region, nil)
            }
        } catch { return unreadable(connection, region, error) }
        return send(UnsafeRawBufferPointer(room), to: connection)
    }

    private func send(_ bytes: UnsafeRawBufferPointer, to connection: SocketConnection) -> Progress {
        pieces[0] = iovec(
            iov_base: UnsafeMutableRawPointer(mutating: bytes.baseAddress), iov_len: bytes.count)
        return sendPieces(1, total: bytes.count, isFollowed: false, to: connection)
    }

    /// The socket took `sent` bytes; when that is not all, it takes no more for now.
    private func consumed(_ connection: SocketConnection, _ sent: Int, of offered: Int) -> Progress {
        connection.broker.output.consume(sent)
        connection.lastActive = now
        connection.sending.isBlocked = sent < offered
        return connection.sending.isBlocked ? .waits : .sent(sent)
    }

    // MARK: - Cold pages and errors

    private func isWarm(_ connection: SocketConnection, _ region: FileRegion, _ count: Int) -> Bool {
        guard case .loaded(let file, let end) = connection.sending.pages else { return false }
        return file == region.file && region.position + Int64(count) <= end
    }

    private func warm(
        _ connection: SocketConnection, _ disk: PosixDisk, _ region: FileRegion, _ count: Int
    ) -> Progress {
        connection.sending.pages = .loading(region.file, end: region.position + Int64(count))
        let mailbox = mailbox
        let key = connection.key
        context.pools.move(
            PageRequest(disk: disk, file: region.file, position: region.position, count: count) {
                mailbox.post(.warmed(key))
            })
        return .waits
    }

    private func blockedOrGone(_ connection: SocketConnection) -> Progress {
        if errno == EAGAIN || errno == EINTR || errno == ENOBUFS {
            connection.sending.isBlocked = true
            return .waits
        }
        return .gone
    }

    /// The response's length is already fixed, so the connection cannot continue without these bytes.
    private func unreadable(_ connection: SocketConnection, _ region: FileRegion, _ error: DiskError?)
        -> Progress
    {
        context.logger.warning(
            "Closed a connection whose response could not be read from disk.",
            metadata: [
                "peer": "\(connection.broker.peer)", "disk": "\(region.disk.name)",
                "position": "\(region.position)",
                "error": "\(error.map { "\($0)" } ?? "unexpected end of file")",
            ])
        context.post(.control(ReplicaFault.segmentUnreadable(region.disk, region.file)))
        return .gone
    }
}
