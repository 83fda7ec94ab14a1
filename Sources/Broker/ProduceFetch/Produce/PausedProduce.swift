import BrokerRuntime
import Metadata
import Partitions
import Requests
import Vocabulary

/// Holds a Produce request while its partition switches log directories or leaders, so that the producer need not back off.
/// The connection's later requests wait too, which keeps their order and limits the memory.
final class PausedProduce {
    private static let waitMaxMs: Int64 = 2000
    private static let checkMs: Int64 = 2

    private unowned let loop: LoopEnvironment
    private let partition: TopicIDPartition
    private let request: InPlaceRequest
    private let deadline: Instant

    init(_ request: InPlaceRequest, for partition: TopicIDPartition, on loop: LoopEnvironment) {
        let body = UnsafeMutableRawBufferPointer.allocate(byteCount: request.body.count, alignment: 8)
        body.copyMemory(from: UnsafeRawBufferPointer(request.body))
        self.request = request.moved(to: body)
        self.partition = partition
        self.loop = loop
        deadline = loop.now.adding(milliseconds: Self.waitMaxMs)
        request.connection.beginAlone()
    }

    deinit { request.body.deallocate() }

    /// - Parameter resume: not called if the connection closes. The body is valid only during the call.
    func wait(then resume: @escaping (InPlaceRequest) -> Void) {
        loop.timers.schedule(at: loop.now.adding(milliseconds: Self.checkMs)) { [self] in
            if request.connection.isClosed { return }
            let current = loop.topology.topic(id: partition.topic)?.partition(partition.partition)
            if current?.isPausingWrites == true, loop.now < deadline { return wait(then: resume) }
            withExtendedLifetime(self) { resume(request) }
        }
    }
}
