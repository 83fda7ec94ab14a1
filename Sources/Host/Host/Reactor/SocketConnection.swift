import BrokerRuntime
import CLinux
import Glibc
import Ports
import TLS
import Vocabulary

/// A connection's socket and what was read from it and not consumed yet. Confined to its loop.
final class SocketConnection {
    let descriptor: Int32
    let key: ConnectionKey
    let broker: BrokerConnection
    /// Where it counts; nil for connections we made.
    let limits: ConnectionLimits?
    /// Bounds what its frames take; nil: they are as long as the logic lets them be.
    let memory: RequestMemory?

    /// Nil: plaintext, or the handshake is not complete.
    var tls: TLSSession?
    /// While set, the logic's bytes are neither read nor sent.
    var handshake: ServerHandshake?
    /// Nothing has been received yet.
    var isNew = true
    /// Accepted on a controller listener, and its first frame has not yet shown which protocol it speaks.
    var mayBeKafkaClient = false
    /// The peer has closed its side, but its requests are still to be served.
    var hasPeerClosed = false
    /// It is in the loop's `bufferedInputQueue`.
    var isQueuedToRead = false

    /// Bytes of frames not consumed: `storage[..<keptCount]`. Nothing is kept between whole frames.
    var storage = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    var keptCount = 0
    /// Its last frame was large: the next one's header is read alone, so that the frame goes to its place
    /// without a copy.
    var expectsLarge = false
    /// Nil until the peer has pipelined requests.
    var waiting: CoalescedReads.Waiting?

    /// Its charge in `AuthenticationMemory`.
    var unauthenticatedBytes = 0
    /// What it has taken of `memory`.
    var takenBytes = 0
    /// The length of the frame in hand, when there is a place for all of it; else 0.
    var placeBytes = 0
    /// It is not read until there is a place.
    var awaitsPlace = false
    /// Bytes of a request that another loop has in hand.
    var elsewhereBytes = 0
    /// How much of the frame in hand had come at the last look; nil: it was not there.
    var seenCount: Int?
    /// Closed at that point unless a whole frame has come.
    var greetBy: Instant?
    /// When it was accepted, if its listener expects a greeting.
    var acceptedAt: Instant?

    /// What epoll watches it for.
    var interest: UInt32 = NT_READABLE
    /// The socket took less than was offered; epoll tells when it takes more.
    var isBlocked = false
    /// A cold range is on its way to the page cache.
    var isWarming = false
    /// The range that was warmed last: it is sent even when the page cache has lost it again.
    var warmed: (file: FileID, end: Int64)?
    /// It stands in the loop's list of connections to go on sending to in the next turn.
    var isQueued = false
    /// When bytes last moved, either way.
    var lastActive: Instant

    init(
        descriptor: Int32, key: ConnectionKey, broker: BrokerConnection, limits: ConnectionLimits?,
        memory: RequestMemory?, now: Instant
    ) {
        self.descriptor = descriptor
        self.key = key
        self.broker = broker
        self.limits = limits
        self.memory = memory
        lastActive = now
    }

    /// Open and readable, with no request, response or memory in use.
    var isIdle: Bool {
        broker.hostIndex >= 0 && broker.wantsRead && !broker.hasRepliesOutstanding && broker.output.isEmpty
            && storage.count == 0 && takenBytes == 0 && !broker.awaitsAuthentication && handshake == nil && !hasUnsentRecords
    }

    /// It has not greeted or not authenticated yet, so a new connection may take its place.
    var isEvictable: Bool { acceptedAt != nil && (greetBy != nil || broker.awaitsAuthentication) }

    /// Whether closing it now would lose a request or a response.
    var hasWorkLeft: Bool {
        var byte: UInt8 = 0
        return keptCount > 0 || broker.hasRepliesOutstanding || !broker.output.isEmpty || hasUnsentRecords
            || tls?.hasBufferedInput == true || recv(descriptor, &byte, 1, Int32(MSG_PEEK | MSG_DONTWAIT)) > 0
    }

    /// Output that has left `broker.output` is encrypted, and waits for the socket.
    var hasUnsentRecords: Bool { tls?.hasUnsentOutput ?? false }

    var bufferedBytes: Int { storage.count + broker.output.byteCount + (tls?.bufferedBytes ?? 0) }

    var kept: UnsafeMutableRawBufferPointer { UnsafeMutableRawBufferPointer(rebasing: storage[..<keptCount]) }
}
