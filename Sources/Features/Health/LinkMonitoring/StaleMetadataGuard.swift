import BrokerRuntime
import HashTreeCollections
import Metadata
import Partitions
import Replication
import Requests
import Vocabulary

/// Suspends a broker's replicas while its metadata is stale and the cluster may have moved on without it.
///
/// If the other brokers have lost the quorum too, no leader can move, and the broker continues.
final class StaleMetadataGuard {
    enum Decision: Equatable {
        case serve
        /// - Parameter companions: this broker, and the reachable brokers that have no quorum either.
        case stepAside(companions: Set<BrokerID>)
    }

    private let loop: LoopEnvironment
    private let writer: PartitionWriter
    private let prober: LinkProber
    private var decision: Decision = .serve
    private var topologyVersion: UInt64 = 0

    init(loop: LoopEnvironment, writer: PartitionWriter, prober: LinkProber) {
        self.loop = loop
        self.writer = writer
        self.prober = prober
    }

    func tick() {
        let health = loop.broker.health
        let ageMs = health.metadataAgeMs(at: loop.now)
        var next = Decision.serve
        if ageMs >= health.patienceMs, !Canary.staleBrokerKeepsClients.isChosen {
            let neighbors = prober.neighbors
            health.suspect(Set(neighbors))
            let verdicts = Dictionary(uniqueKeysWithValues: neighbors.map { ($0, prober.verdict(on: $0)) })
            // Brokers lose and regain a quorum at slightly different times.
            let settledAt =
                ageMs >= health.timeoutMs ? loop.now.adding(milliseconds: -health.patienceMs) : nil
            next =
                Self.decide(
                    on: loop.nodeID, verdicts, voters: loop.broker.quorum.voters.compactMap(\.id),
                    settledAt: settledAt)
                ?? decision
        }
        guard next != decision || next != .serve && topologyVersion != loop.topology.version else { return }
        if decision == .serve {
            loop.turn.log(
                .warning, "This broker's metadata is stale; sending its clients to other brokers.",
                [("metadata.age.ms", "\(ageMs)")])
        } else if next == .serve {
            loop.turn.log(.info, "This broker serves its clients again.")
        }
        (decision, topologyVersion) = (next, loop.topology.version)
        apply()
    }

    /// For a broker whose metadata is overdue for a confirmation.
    /// - Parameter settledAt: a peer that has had current metadata since then proves that a quorum works.
    /// - Returns: nil until the probes are conclusive.
    static func decide(
        on own: BrokerID, _ verdicts: [BrokerID: LinkProber.Verdict], voters: [BrokerID], settledAt: Instant?
    ) -> Decision? {
        var (companions, isOpen): (Set<BrokerID>, Bool) = ([own], false)
        for (id, verdict) in verdicts {
            switch verdict {
            case .up(let since?) where settledAt.map { since <= $0 } == true:
                return .stepAside(companions: [own])
            case .up(nil): companions.insert(id)
            case .up, .unknown: isOpen = true
            case .down: break
            }
        }
        if isOpen { return nil }
        let mayHaveQuorum = 2 * voters.count { !companions.contains($0) } > voters.count
        return mayHaveQuorum && 2 * companions.count <= verdicts.count + 1
            ? .stepAside(companions: companions) : .serve
    }

    private func apply() {
        loop.broker.health.redirectsClients = decision != .serve
        for topic in loop.topology.byID.values.sorted(by: { $0.id < $1.id }) {
            for case let partition? in topic.partitions {
                writer.wake(partition.setSuspended(mayHaveMoved(partition)), for: partition)
            }
        }
        for index in 0..<loop.broker.config.dataLoops {
            loop.post(Mail(CoordinatorsMoved(), to: LoopID(index)))
        }
    }

    /// A partition stays if only this broker and its companions could be elected.
    private func mayHaveMoved(_ partition: Partition) -> Bool {
        guard case .stepAside(let companions) = decision else { return false }
        guard let state = loop.topology.image.partitions[partition.key], state.leader == loop.nodeID else {
            return true
        }
        return !companions.isSuperset(of: state.isr + state.eligibleLeaders)
    }
}
