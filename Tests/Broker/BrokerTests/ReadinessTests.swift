import BrokerRuntime
import Metadata
import Testing
import Vocabulary

/// Broker 1 has restarted, broker 2 is running and broker 3 is fenced.
struct ReadinessTests {
    private let readiness = Readiness(of: 1, electionWaitMs: 5000)
    private var offset: Offset = 0

    private mutating func verdict(
        epoch: Int64 = 1, isFenced: Bool = false, atMs: Int64 = 0,
        _ change: (inout PartitionState) -> Void = { _ in }
    ) -> Readiness.Verdict {
        let topic = TopicID(high: 7, low: 7)
        let ids: [BrokerID] = [1, 2, 3]
        var state = PartitionState(
            replicas: ids, directories: ids.map { _ in ReplicaDirectory.unassigned }, isr: [2], leader: 2)
        change(&state)
        var records: [MetadataRecord] = zip(ids, [isFenced, false, true]).map { id, isFenced in
            .brokerRegistered(
                BrokerRegistration(
                    id: id, epoch: epoch, incarnation: .zero, endpoints: [], isFenced: isFenced))
        }
        records.append(.topicCreated(topic, name: "t", at: 0))
        records.append(.partitionCreated(TopicIDPartition(topic: topic, partition: 0), state))
        var image = ClusterImage()
        offset = offset + 1
        image.replay(records, at: offset)
        return readiness.update(image, now: Instant(nanoseconds: atMs * 1_000_000))
    }

    @Test mutating func `readiness latches when the broker is back in the ISR`() {
        #expect(verdict() == .outOfSync(partitions: 1))
        #expect(verdict(atMs: 60_000) == .outOfSync(partitions: 1))
        #expect(verdict { $0.isr = [1, 2] } == .ready)
        #expect(verdict() == .ready)
    }

    @Test mutating func `fencing or a new registration resets the latch`() {
        #expect(verdict { $0.isr = [1, 2] } == .ready)
        #expect(verdict(isFenced: true) == .fenced)
        #expect(verdict() == .outOfSync(partitions: 1))
        #expect(verdict { $0.isr = [1, 2] } == .ready)
        #expect(verdict(epoch: 2) == .outOfSync(partitions: 1))
    }

    @Test mutating func `an older image does not undo fencing`() {
        #expect(verdict(isFenced: true) == .fenced)
        offset = -1
        #expect(verdict { $0.isr = [1, 2] } == .fenced)
    }

    @Test mutating func `a replica that is being added does not count`() {
        #expect(verdict { $0.adding = [1] } == .ready)
    }

    @Test mutating func `a leaderless partition that waits for another broker does not count`() {
        #expect(verdict { ($0.leader, $0.isr, $0.eligibleLeaders) = (.none, [], [3]) } == .ready)
    }

    @Test mutating func `an imminent election counts for a limited time`() {
        func electing(_ state: inout PartitionState) {
            (state.leader, state.isr, state.eligibleLeaders) = (.none, [], [1])
        }
        #expect(verdict(electing) == .outOfSync(partitions: 1))
        #expect(verdict(atMs: 9999, electing) == .outOfSync(partitions: 1))
        #expect(verdict(atMs: 10_000, electing) == .ready)
    }
}
