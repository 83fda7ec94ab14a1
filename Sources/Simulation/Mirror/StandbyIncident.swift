import Messages
import Metadata
import Vocabulary

/// A source is restored, recovered, or loses its bucket, while a mirror keeps its standby.
///
/// The standby must keep every record that no rule has removed, and the mirror must report each topic that has lost
/// some. In the other topics, it must follow the next deletion.
final class StandbyIncident {
    enum Kind: String, CaseIterable, Sendable { case restore, recover, resetBucket }

    /// What the standby had when the incident began, and what could be deleted by then.
    private struct Copy {
        let log: RecordLedger
        let offsets: [Int64]
        let permitted: PermittedLoss

        var due: [Int64] {
            offsets.filter { !permitted.covers($0, ageMs: log.ageMs(at: $0)) && !log.mayBeCompacted($0) }
        }
    }

    private let kind: Kind
    private let steps: Operator
    private let topics: TopicWorkload
    private let store: SimulatedStore
    private let second: SecondCluster
    private let logs: [RecordLedger]
    private var restored: RestoredCluster?
    private var copies: [Copy] = []

    private var source: Cluster { restored?.cluster ?? steps.cluster }
    private var standby: Cluster { second.cluster }
    private var world: World { standby.world }

    init(_ kind: Kind, _ steps: Operator, topics: TopicWorkload, store: SimulatedStore) {
        (self.kind, self.steps, self.topics, self.store) = (kind, steps, topics, store)
        var options = steps.simulation.resized(toBrokers: 1)
        (options.store.isEnabled, options.clusterID) = (false, "simulated-standby-0000")
        second = SecondCluster("the standby", options, beside: steps.cluster)
        logs = topics.logs.filter { $0.exists && !$0.spec.isUnclean }
    }

    func run() {
        defer {
            restored?.report(to: world)
            second.report(to: steps.world)
        }
        standby.noteLedgerTopics(logs.map(\.spec))
        second.start()
        // A restored log that has lost its newest records too is noticed by its end alone.
        let (isMirrorDown, isIdle) = (world.workload.once(in: 3), world.workload.once(in: 2))
        let host = SimulatedMirrorHost(from: source, to: standby, diesAt: .distantFuture)
        host.after(ms: 2000) { [self] in if !isIdle { topics.resume(isSteady: true) } }
        if !isMirrorDown { host.after(ms: 700) { [self, unowned host] in strike(host) } }
        host.after(ms: isMirrorDown ? 700 : 7000) { [unowned host] in host.kill() }
        _ = host.run(command)
        if isMirrorDown { strike(nil) }
        checkRecords()
        standby.require("the upload after a reset ends") {
            source.newestImage?.remote.reuploadingPartitions.isEmpty == true ? nil : source.standing
        }
        let messages = copyOnce()
        checkRecords()
        for copy in copies where world.failure == nil { checkOutcome(of: copy, messages) }
    }

    private var command: [String] {
        ["copy", "--interval=300ms", "--replication-factor=1", "--no-acls", "--no-groups", "--no-schemas"]
            + Set(logs.map(\.topicName)).sorted().map { "--topic=\($0)" }
    }

    /// - Returns: the errors and warnings.
    private func copyOnce() -> [String] {
        let host = SimulatedMirrorHost(from: source, to: standby, diesAt: .distantFuture)
        _ = host.run(command + ["--once"])
        return host.messages
    }

    // MARK: - Incidents

    private func strike(_ mirror: SimulatedMirrorHost?) {
        copies = logs.map { Copy(log: $0, offsets: offsets(of: $0), permitted: $0.loss) }
        guard world.failure == nil else { return }
        steps.world.note(.world, "INCIDENT:", text: kind.rawValue)
        switch kind {
        case .restore:
            restore()
            mirror?.moveSource(to: source)
        case .recover:
            MajorityLoss(steps).run()
            steps.awaitRepair()
            topics.stop()
        case .resetBucket:
            topics.stop()
            resetBucket()
        }
        standby.run(until: source.world.now)
    }

    /// The new cluster has the old one's id and addresses.
    private func restore() {
        let original = steps.cluster
        for node in original.nodes { steps.halt(node, by: .power) }
        for client in original.kafkaClients { client.isQuiet = true }
        let new = RestoredCluster(
            from: steps, at: store.options.url, brokers: original.nodes.count, beside: original)
        new.cluster.network.addresses = original.network.addresses
        new.cluster.noteLedgerTopics(logs.map(\.spec))
        _ = new.restore(hasFaults: false)
        restored = new
        advanceRestored()
    }

    private func advanceRestored() {
        source.run(until: world.now)
        if source.world.failure != nil { restored?.report(to: world) }
        world.after(microseconds: 5000) { [weak self] in self?.advanceRestored() }
    }

    private func resetBucket() {
        let (marker, client) = (source.restoreSchedule.marker, BlockingClient(cluster: source))
        store.bucket.remove { _ in true }
        (store.bucket.isLost, store.checksPoints) = (true, false)
        for log in topics.logs { source.willGiveUpRecords(of: log) }
        source.require("a lost bucket can be reset") {
            _ = client.call(RestoreClusterRequest(force: true, resetsBucket: true), version: 1)
            return source.restoreSchedule.marker != marker ? nil : source.standing
        }
        store.bucket.isLost = false
    }

    // MARK: - Checks

    private func offsets(of log: RecordLedger) -> [Int64] {
        let scan = LogScanner(cluster: standby).scan(log, in: log.topicName, reaching: 0)
        for (offset, record, _) in scan.records {
            world.check("the standby's \(log.id)") { () throws(Violation) in
                _ = try log.place(record, at: offset)
            }
        }
        return scan.records.map(\.offset)
    }

    private func checkRecords() {
        for copy in copies where world.failure == nil {
            let kept = Set(offsets(of: copy.log))
            guard let offset = copy.due.first(where: { !kept.contains($0) }) else { continue }
            world.fail(
                "a mirror deletes only what its source has deleted",
                "\(copy.log.id) has lost offset \(offset)")
        }
    }

    private func checkOutcome(of copy: Copy, _ messages: [String]) {
        let log = copy.log
        let isReported = messages.contains {
            $0.hasPrefix("error: topic \(log.topicName) ") && $0.firstRange(of: "To copy them back") != nil
        }
        let atSource = LogScanner(cluster: source).scan(log, in: log.topicName, reaching: 0)
        standby.run(until: source.world.now)
        let present = Set(atSource.records.map(\.offset))
        if let offset = copy.due.first(where: { !present.contains($0) }) {
            if isReported { return }
            return world.fail(
                "a mirror reports what its source has lost", "\(log.id) lacks offset \(offset): \(messages)")
        }
        if isReported, kind == .recover, !log.loss.isPossible {
            return world.fail("a mirror stops only for a loss", "\(log.id): \(messages)")
        }
        if !isReported, log.spec.policy == .delete, let last = copy.due.last {
            requireDeletion(in: log, before: last)
        }
    }

    private func requireDeletion(in log: RecordLedger, before offset: Int64) {
        log.loss.willTrim(before: offset, atMs: source.world.wallClockMs)
        let client = BlockingClient(cluster: source)
        let request = DeleteRecordsRequest(
            topics: [
                .init(name: log.topicName, partitions: [.init(partitionIndex: log.partition, offset: offset)])
            ],
            timeoutMs: 1000)
        source.require("records can be deleted") {
            let response = client.call(request, version: 2, at: source.leader(of: log.id)?.node.host)
            return response?.topics.first?.partitions.first?.errorCode == 0 ? nil : source.standing
        }
        standby.run(until: source.world.now)
        standby.require("a mirror deletes what its source has deleted") {
            let messages = copyOnce()
            return offsets(of: log).first ?? offset >= offset
                ? nil : "\(log.id) before \(offset): \(messages)"
        }
    }
}
