package import BrokerRuntime
package import Partitions
package import Requests
package import Vocabulary

/// The replication streams on which one loop sends to followers.
package final class LeaderStreams: PartitionObserver {
    private let loop: LoopEnvironment
    private let writer: PartitionWriter
    private var streams: [LeaderStream] = []
    private var isTicking: Bool = false
    /// When `sendRounds` has work.
    package private(set) var nextRound: Instant = .distantFuture

    package init(loop: LoopEnvironment, writer: PartitionWriter) {
        (self.loop, self.writer) = (loop, writer)
        writer.addObserver(self)
    }

    /// Takes over a follower's connection, after the response to its request for a stream.
    package func open(
        _ connection: BrokerConnection, follower: BrokerID, epoch: Int64, isAuthorized: @escaping () -> Bool
    ) {
        let stream = LeaderStream(
            connection, follower: follower, epoch: epoch, loop: loop, writer: writer, owner: self,
            isAuthorized: isAuthorized)
        streams.append(stream)
        connection.switchProtocol(to: stream)
        if !isTicking { scheduleTick() }
    }

    func remove(_ stream: LeaderStream) { streams.removeAll { $0 === stream } }

    /// Their followers connect again, and then get the loop that the load suggests.
    package func close(all: Bool) {
        for stream in streams.suffix(all ? streams.count : streams.count / 2) { stream.close() }
    }

    package var isObserving: Bool { !streams.isEmpty }

    package func partitionAdvanced(_ partition: Partition) { logsGrew([partition]) }

    package func partitionsAdvanced(_ partitions: [Partition]) { logsGrew(partitions) }

    package func logsGrew(_ partitions: [Partition]) {
        for stream in streams {
            for index in partitions.indices where stream.partitionChanged(ObjectKey(partitions[index])) {
                scheduleRound()
            }
        }
    }

    func scheduleRound() { nextRound = Instant(nanoseconds: .min) }

    package func sendRounds() {
        nextRound = .distantFuture
        for stream in streams {
            stream.sendRound()
            if let time = stream.heldUntil { nextRound = min(nextRound, time) }
        }
    }

    private func scheduleTick() {
        isTicking = !streams.isEmpty
        guard isTicking else { return }
        loop.timers.schedule(at: loop.now.adding(milliseconds: StreamTicks.intervalMs)) { [unowned self] in
            for stream in streams { stream.tick() }
            scheduleRound()
            scheduleTick()
        }
    }
}
