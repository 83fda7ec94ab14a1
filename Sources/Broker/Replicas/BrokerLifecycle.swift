import BrokerRuntime
import CommitLog
import Configuration
import CoreProperties
import HashTreeCollections
package import Metadata
import Partitions
import Ports
import Vocabulary

/// The broker's registration and its controlled shutdown.
package struct BrokerLifecycle {
    let loop: ControlEnvironment
    let controller: ControllerClient
    let initialTopics: InitialTopics?

    package init(loop: ControlEnvironment, controller: ControllerClient, initialTopics: InitialTopics? = nil)
    {
        (self.loop, self.controller, self.initialTopics) = (loop, controller, initialTopics)
    }

    // MARK: - Start

    /// A broker that is the whole quorum starts unfenced, because no other can rely on it too early.
    @_optimize(none)
    package func register(_ opened: [OpenedDirectory], seed: UInt64) {
        for directory in opened {
            logFindings(of: directory, isClusterNew: opened[0].directory?.isNew != false)
        }
        let config = loop.broker.config
        // The controller would take this registration for that of a controller-only node.
        if config.endpoints.isEmpty, !config.isControllerOnly {
            return loop.turn.emit(
                .failed(
                    StartError("Broker \(loop.nodeID) advertises no listener. Check advertised.listeners.")))
        }
        var random = SeededGenerator(seed: seed)
        let registration = NewBroker(
            id: loop.nodeID, clusterID: loop.broker.clusterID, incarnation: UUID128(using: &random),
            endpoints: config.endpoints.map {
                BrokerEndpoint(
                    name: $0.listener, host: $0.host, port: UInt16(clamping: $0.port),
                    securityProtocol: config.security[$0.listener].registeredProtocol)
            },
            rack: config.rack,
            directories: opened.filter { $0.directory != nil && !$0.isMetadataOnly }.map(\.disk.directoryID)
                .sorted(),
            features: FeatureRange.served + (isCordonedByFile(opened) ? [FeatureRange.staticCordon] : [])
                + NodeSettings(config.properties, stored: config.storedSettings, config.catalogues.broker)
                .features,
            startsFenced: !config.quorum.isAlone,
            stoppedCleanly: opened.allSatisfy(\.wasClean))
        loop.post(.quorum(QuorumRequest.join(registration)))
    }

    private func isCordonedByFile(_ opened: [OpenedDirectory]) -> Bool {
        let names = loop.broker.config[LogProperties.cordonedLogDirs]
        if names.isEmpty { return false }
        return names.contains("*")
            || opened.allSatisfy { $0.isMetadataOnly || names.contains($0.disk.disk.name) }
    }

    @_optimize(none)
    private func logFindings(of opened: OpenedDirectory, isClusterNew: Bool) {
        let name: [(key: String, value: String)] = [("log.dir", opened.disk.disk.name)]
        if let failure = opened.failure {
            loop.log(
                .critical, "A log directory failed and is offline until the broker is restarted.",
                name + [("reason", failure)])
        }
        guard let directory = opened.directory else { return }
        if directory.isNew, !isClusterNew {
            loop.log(
                .warning,
                "Formatted an empty log directory. If a volume belongs there, stop the broker and mount it.",
                name)
        }
        if let report = directory.journalReport {
            let fields =
                name + [
                    ("bytes.read", "\(report.bytesRead)"), ("bytes.restored", "\(report.bytesRestored)"),
                    ("damaged.writes", "\(report.damagedWrites)"),
                ]
            if report.damagedWrites == 0 {
                loop.log(.info, "Replayed the journal of a log directory.", fields)
            } else {
                loop.log(
                    .error,
                    "A journal is corrupt; acknowledged records that had not reached the segment files may be lost.",
                    fields)
            }
        }
        if case let tails = opened.disk.unresolvedTails, let first = tails.first {
            loop.log(
                .warning,
                "Saved copies of truncated records may hold acknowledged ones. Replay or dismiss them.",
                name + [("copies", "\(tails.count)"), ("first", first)])
        }
        for warning in directory.warnings {
            loop.log(.warning, "A log directory needed repair.", name + [("reason", warning)])
        }
        if directory.hasUnreportedLoss, directory.journalReport?.damagedWrites ?? 0 == 0 {
            loop.log(
                .error,
                "A log directory may lack acknowledged records. They are lost unless another replica has them.",
                name)
        }
    }

    package func registrationRejected(_ error: MetadataError) {
        let security = loop.broker.config.security
        let isLockedOut: Bool =
            error.code == .invalidRegistration && security[security.controllerListener].admitsOnlyNodes
        if isLockedOut { loop.broker.quorum.lockOut() }
        if loop.phase == .registering || isLockedOut {
            return loop.turn.emit(.failed(StartError("The broker cannot be registered: \(error)")))
        }
        loop.log(
            .critical, "Failed to re-register the broker; it serves no partitions to new clients.",
            [("reason", "\(error)")])
    }

    /// A fenced broker leads nothing and is not in the Metadata response, so clients wait until it is unfenced.
    package func serveIfUnfenced() {
        guard loop.phase == .fenced, loop.image.brokers[loop.nodeID]?.isFenced == false else { return }
        serve()
    }

    /// For a controller-only node, which is never unfenced, once its storage epoch is recorded.
    func serve() {
        guard loop.phase == .fenced else { return }
        loop.phase = .serving
        guard let initialTopics else { return loop.turn.emit(.up) }
        initialTopics.create { [loop] in loop.turn.emit(.up) }
    }

    // MARK: - Shutdown

    package func handOverLeadership(controllerWaitMs: Int64) {
        ControlledShutdown(loop: loop).begin(controller, waitMs: controllerWaitMs)
    }

    private func warnOfUncopiedRecords() {
        let risked: [Partition] = loop.schedule.partitions().filter { $0.uncopiedRecords > 0 }
        guard let first = risked.first else { return }
        loop.log(
            .warning,
            "Only this broker has some records, which may have been written with acks=1. Start it first, or they may be lost.",
            first.id.logFields + [("partitions", "\(risked.count)")])
    }

    /// The logs of this directory of which the next start must know again that they may have lost cached writes.
    private func lostCaches(in index: Int) -> CachingMarkers.Lists {
        if loop.phase == .registering { return loop.directories[index].directory?.lostCaches ?? [:] }
        var lists: CachingMarkers.Lists = [:]
        for partition in loop.unconfirmedCaches where loop.directories.index(of: partition.disk) == index {
            lists[partition.topicID, default: []].insert(partition.id.partition)
        }
        return lists
    }

    /// Blocks. A directory gets its clean-shutdown marker only if all its logs were closed.
    package func closeLogs() {
        warnOfUncopiedRecords()
        var closed:
            [(
                logs: [(partition: TopicPartition, topicID: TopicID, marks: LogMarks)], isClean: Bool,
                lostCaches: CachingMarkers.Lists
            )] = []
        for (index, entry) in loop.directories.enumerated() {
            // Logs that were never opened still need the recovery that they needed at the start.
            let isRecovered = loop.phase != .registering || entry.directory?.wasClean == true
            closed.append(([], isRecovered, lostCaches(in: index)))
            let open = loop.schedule.partitions(in: index).compactMap { partition in
                let (loops, log, idle) = partition.shutDown()
                if let marks = idle?.marks(highWatermark: partition.highWatermark) {
                    closed[index].logs.append((partition.id, partition.topicID, marks))
                }
                loop.wake(loops, for: partition)
                return log.map { (partition: partition, log: $0) }
            }
            if entry.disk.standing == .offline {
                if !open.isEmpty { closed[index].isClean = false }
                continue
            }
            for ((partition, log), error) in zip(open, LogCloser.close(open.map(\.log), on: entry.disk.disk))
            {
                if let error {
                    loop.log(
                        .error, "Failed to close a log cleanly; the next start recovers it.",
                        partition.id.logFields + [("reason", "\(error)")])
                    closed[index].isClean = false
                } else {
                    let marks = LogMarks(log, highWatermark: partition.highWatermark)
                    closed[index].logs.append((partition.id, partition.topicID, marks))
                }
            }
        }
        loop.post(.quorum(QuorumRequest.leave))
        for (entry, (logs, isClean, lostCaches)) in zip(loop.directories, closed) {
            guard let directory = entry.directory, !entry.isOffline else { continue }
            do throws(DiskError) {
                try directory.checkpoints.close(logs)
                if isClean { try directory.markClean(lostCaches: lostCaches) }
            } catch {
                loop.log(
                    .error, "Failed to record the clean shutdown.",
                    [("log.dir", directory.disk.name), ("reason", "\(error)")])
            }
        }
    }
}

/// The broker stops soon, so other brokers should lead its partitions.
package struct StopNotice: LoopMessage {
    package let controllerWaitMs: Int64

    package init(controllerWaitMs: Int64 = 2000) { self.controllerWaitMs = controllerWaitMs }
}
