import BrokerRuntime
import Metadata
import Partitions
import Requests
import Vocabulary

/// Holds a Produce request while its partitions switch log directories or leaders, so that the producer need not back off,
/// or while their disk is behind a producer that does not wait for it.
/// The connection's later requests wait too, which keeps their order and limits the memory.
final class PausedProduce {
    private static let waitMaxMs: Int64 = 2000
    private static let checkMs: Int64 = 2

    private unowned let loop: LoopEnvironment
    private let partitions: [TopicIDPartition]
    private let request: InPlaceRequest
    private let acks: Int16
    private let deadline: Instant

    /// A producer with acks=0 cannot retry, so it also waits for a role that is about to begin.
    static func waits(for partition: Partition, acks: Int16, on loop: LoopEnvironment) -> Bool {
        acks == 0 && partition.isAboutToLead(on: loop.nodeID, in: loop.topology.image)
            || partition.isPausingWrites
    }

    /// Otherwise it counts the bytes.
    @inline(__always)
    static func outrunsDisk(
        _ partition: Partition, adding byteCount: Int, from connection: BrokerConnection, acks: Int16,
        isCached: Bool
    ) -> Bool {
        let disk: BrokerDisk = partition.disk
        return (acks != -1 || isCached) && disk.holdsWrites(isCached: isCached)
            && !connection.client.writeShares[ObjectIdentifier(disk), default: WriteShare()].take(
                byteCount, on: disk)
    }

    init(
        _ request: InPlaceRequest, _ head: PendingProduce, for partitions: [TopicIDPartition],
        on loop: LoopEnvironment
    ) {
        let body = UnsafeMutableRawBufferPointer.allocate(byteCount: request.body.count, alignment: 8)
        body.copyMemory(from: UnsafeRawBufferPointer(request.body))
        self.request = request.moved(to: body)
        self.partitions = partitions
        (self.loop, acks) = (loop, head.acks)
        // A producer with acks=0 does not retry. Another broker may be forwarding for one.
        let waitMs: Int64 =
            request.context.origin.kind == .peer ? max(Self.waitMaxMs, Int64(head.timeoutMs)) : Self.waitMaxMs
        deadline = head.acks == 0 ? .distantFuture : loop.now.adding(milliseconds: waitMs)
        request.connection.beginAlone()
    }

    deinit { request.body.deallocate() }

    /// - Parameter resume: not called if the connection closes. The body is valid only during the call.
    func wait(then resume: @escaping (InPlaceRequest) -> Void) {
        loop.timers.schedule(at: loop.now.adding(milliseconds: Self.checkMs)) { [self] in
            if request.connection.isClosed { return }
            let isPaused: Bool = partitions.contains {
                guard let partition = loop.topic(id: $0.topic)?.partition($0.partition) else {
                    return false
                }
                return Self.waits(for: partition, acks: acks, on: loop)
                    || Self.outrunsDisk(
                        partition, adding: 0, from: request.connection, acks: acks,
                        isCached: partition.isWriteCached)
            }
            if isPaused, loop.now < deadline { return wait(then: resume) }
            withExtendedLifetime(self) { resume(request) }
        }
    }
}
