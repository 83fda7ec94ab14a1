import BrokerRuntime
import Configuration
import Consensus
import Controller
import CoreProperties
import HashTreeCollections
import Metadata
import MetadataLog
import Peers
import Quorum
import Vocabulary

/// Acts on the health reports, during one term as the controller.
final class HealthController {
    /// Limits the scans of all partitions while a broker is demoted.
    private static let enforceMs: Int64 = 1000
    /// A demoted leader may have recovered. If not, its handover must not delay the failover much.
    private static let handoverMs: Int64 = 200
    /// Nodes connect to the voters at slightly different times.
    private static let isolationMs: Int64 = 750
    private static let transferPauseMs: Int64 = 3000

    let term: LeaderEpoch
    private let state: ClusterState
    private let replica: LogReplica
    private var policy: DemotionPolicy = DemotionPolicy()
    private var enforced: (offset: Offset, silent: Set<BrokerID>, at: Instant, hasActed: Bool)?
    private var isolatedSince: Instant?
    private var nextTransfer: Instant

    init(_ state: ClusterState, _ replica: LogReplica) {
        self.state = state
        self.replica = replica
        term = replica.term
        nextTransfer = replica.turn.now.instant.adding(milliseconds: Self.transferPauseMs)
    }

    private var image: ClusterImage { state.metadata.image }
    private var now: Instant { replica.turn.now.instant }

    /// - Parameter reports: the recent ones, including this node's.
    func review(_ reports: [BrokerID: HealthReport], as controller: ActiveController) {
        func propose(_ records: [MetadataRecord]) {
            controller.proposer.propose(inBatches: records, of: Controller.recordsPerBatchMax)
        }
        state.metadata.slowDirectories = slowDirectories(in: reports)
        if handOverIfIsolated(reports, controller.voters) { return }
        let configs = state.metadata.configs
        guard configs[ReplicationProperties.brokerDemotionEnable], !Canary.demotesNobody.isChosen else {
            return propose(image.demotions.keys.sorted().map { .demotionSet($0, nil) })
        }
        let changes = policy.review(
            reports, in: image, leavesISR: configs[ReplicationProperties.stallTimeMaxMs] > 0, at: now)
        propose(changes + actions(for: changes))
        if image.demotions.isEmpty { return }
        let silent = Set(image.brokers.keys).subtracting(reports.keys)
        if changes.isEmpty, let enforced {
            let isUnchanged =
                !enforced.hasActed && enforced.offset == image.lastOffset && enforced.silent == silent
            let pauseMs: Int64 = enforced.hasActed ? Self.handoverMs : Self.enforceMs
            if isUnchanged || now.milliseconds(since: enforced.at) < pauseMs { return }
        }
        let records: [MetadataRecord] = state.metadata.enforceDemotions(silent: silent)
        propose(records)
        enforced = (image.lastOffset, silent, now, !records.isEmpty)
    }

    /// A broker can report its disk as slow before its health report does. So a node's recent long fsyncs count too:
    /// when all disks slow down together, none may seem to be fast.
    private func slowDirectories(in reports: [BrokerID: HealthReport]) -> Set<UUID128> {
        var slow: Set<UUID128> = Set(reports.values.flatMap(\.directories).map(\.id))
        let limitMs: Int64 = state.metadata.configs[LogProperties.dirSlowSyncMs]
        for (id, report) in reports where limitMs > 0 && report.longestFsyncMs > limitMs / 2 {
            slow.formUnion(image.node(id)?.directories ?? [])
        }
        return slow
    }

    private func actions(for changes: [MetadataRecord]) -> [MetadataRecord] {
        changes.compactMap { change in
            guard case .demotionSet(let id, let demotion) = change,
                (demotion == nil) != (image.demotions[id] == nil)
            else { return nil }
            let faults = demotion.map { NodeFault.all(in: $0, of: id, isDemoted: true).map(\.detail) }
            let reason: String =
                faults.map { "it " + $0.joined(separator: ", and ") } ?? "its fault has ended"
            let code: String = demotion == nil ? "demotion_ended" : "node_demoted"
            return .nodes(
                .acted(AutomaticAction(code, node: id, reason: reason, at: replica.turn.now.timestamp)))
        }
    }

    /// A controller that reaches the other voters but not the brokers would fence them all.
    private func handOverIfIsolated(_ reports: [BrokerID: HealthReport], _ voters: VoterChanges) -> Bool {
        let needed = reports.count + max(1, min(2, image.brokers.count))
        let target = replica.voters.keys.first { key in
            reports[key.id].map { $0.reportingNodes >= needed && !$0.isStalled && $0.directories.isEmpty }
                == true
        }
        isolatedSince = target == nil ? nil : isolatedSince ?? now
        guard let target, let isolatedSince, now.milliseconds(since: isolatedSince) >= Self.isolationMs,
            now >= nextTransfer, voters.isIdle
        else { return false }
        nextTransfer = now.adding(milliseconds: Self.transferPauseMs)
        replica.turn.log(
            .warning,
            "Another voter reaches more nodes than this controller; transferring the quorum leadership.",
            [
                ("broker.id", "\(target.id)"),
                (
                    "unreachable",
                    image.nodesByID.filter { reports[$0.id] == nil }.map(\.id.description).joined(
                        separator: ",")
                ),
            ])
        voters.transfer(to: target)
        return true
    }
}
