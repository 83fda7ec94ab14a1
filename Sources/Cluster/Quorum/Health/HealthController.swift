import BrokerRuntime
import Consensus
import HashTreeCollections
import Metadata
import Vocabulary

/// Acts on the health reports, during one term as the controller.
final class HealthController {
    /// Limits the scans of all partitions while a broker is demoted.
    private static let enforceMs: Int64 = 1000
    /// Nodes connect to the voters at slightly different times.
    private static let isolationMs: Int64 = 750
    private static let transferPauseMs: Int64 = 3000

    let term: LeaderEpoch?
    private let office: Office
    private var policy: DemotionPolicy = DemotionPolicy()
    private var enforced: (offset: Offset, silent: Set<BrokerID>, at: Instant)?
    private var isolatedSince: Instant?
    private var nextTransfer: Instant

    init(_ office: Office) {
        self.office = office
        term = office.term
        nextTransfer = office.turn.now.instant.adding(milliseconds: Self.transferPauseMs)
    }

    private var image: ClusterImage { office.state.metadata.image }
    private var now: Instant { office.turn.now.instant }

    /// - Parameter reports: the recent ones, including this node's.
    func review(_ reports: [BrokerID: HealthReport]) {
        office.state.metadata.slowDirectories = Set(reports.values.flatMap(\.directories).map(\.id))
        if handOverIfIsolated(reports) { return }
        let configs = office.state.metadata.configs
        guard configs.isOn("broker.demotion.enable"), !Canary.demotesNobody.isChosen else {
            return propose(image.demotions.keys.sorted().map { .demotionSet($0, nil) })
        }
        let changes = policy.review(
            reports, in: image, leavesISR: configs.number("replica.stall.time.max.ms") > 0, at: now)
        propose(changes)
        if image.demotions.isEmpty { return }
        let silent = Set(image.brokers.keys).subtracting(reports.keys)
        if changes.isEmpty, let enforced {
            let isUnchanged = enforced.offset == image.lastOffset && enforced.silent == silent
            if isUnchanged || now.milliseconds(since: enforced.at) < Self.enforceMs { return }
        }
        propose(office.state.metadata.enforceDemotions(silent: silent))
        enforced = (image.lastOffset, silent, now)
    }

    private func propose(_ records: [MetadataRecord]) {
        office.propose(inBatches: records, of: Controller.recordsPerBatchMax)
    }

    /// A controller that reaches the other voters but not the brokers would fence them all.
    private func handOverIfIsolated(_ reports: [BrokerID: HealthReport]) -> Bool {
        let needed = reports.count + max(1, min(2, image.brokers.count))
        let target = office.replica.voters.keys.first { key in
            reports[key.id].map { $0.reportingNodes >= needed && !$0.isStalled && $0.directories.isEmpty }
                == true
        }
        isolatedSince = target == nil ? nil : isolatedSince ?? now
        guard let target, let isolatedSince, now.milliseconds(since: isolatedSince) >= Self.isolationMs,
            now >= nextTransfer, office.transfer == nil, office.voterChange == nil
        else { return false }
        nextTransfer = now.adding(milliseconds: Self.transferPauseMs)
        office.turn.log(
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
        office.handOver(to: target, for: .nobody)
        return true
    }
}
