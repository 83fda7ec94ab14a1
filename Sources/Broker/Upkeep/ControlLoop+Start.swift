import CommitLog
import HashTreeCollections
package import Loops
import Metadata
import Partitions
import Ports
package import Vocabulary

/// The start: the quorum is asked to let the broker in; with the metadata that it then has every partition's log is opened, and the
/// topology shown that the data loops begin with.
extension ControlLoop {
    struct Startup {
        let inParallel: (_ count: Int, _ body: @escaping @Sendable (Int) -> Void) -> Void
        /// What was deleted while this broker was away, as far as its log tells.
        var history = History()
        /// The quorum has let the broker in.
        var isJoined = false
    }

    /// Topics that were, so that what is left of them is told from what belongs to someone else.
    struct History {
        private(set) var deleted: Set<TopicID> = []

        mutating func note(_ record: MetadataRecord) {
            if case .topicDeleted(let id) = record { deleted.insert(id) }
        }
    }

    /// - Parameter inParallel: calls the closure once for each index below the count, on as many threads as it sees fit, and
    ///   returns when all are done.
    package static func start(
        _ broker: Broker, _ opened: [OpenedDirectory], seed: UInt64, now: Moment,
        inParallel: @escaping (_ count: Int, _ body: @escaping @Sendable (Int) -> Void) -> Void
    ) -> ControlLoop {
        let loop = ControlLoop(
            broker: broker, directories: LogDirectories(opened), startup: Startup(inParallel: inParallel), now: now)
        loop.reportDirectories(opened)
        loop.join(seed: seed, isClean: opened.allSatisfy(\.wasClean))
        return loop
    }

    @_optimize(none)
    private func reportDirectories(_ opened: [OpenedDirectory]) {
        for directory in opened {
            if let failure = directory.failure {
                log(
                    .critical, "A log directory failed and is offline until the broker is restarted.",
                    [("log.dir", directory.disk.disk.name), ("reason", failure)])
            }
            if directory.directory?.isNew == true, opened[0].directory?.isNew == false {
                log(
                    .warning, "Formatted an empty log directory. If a volume belongs there, stop the broker and mount it.",
                    [("log.dir", directory.disk.disk.name)])
            }
            if let report = directory.directory?.journalReport {
                log(
                    report.damagedWrites == 0 ? .info : .error,
                    report.damagedWrites == 0
                        ? "Replayed the journal of a log directory."
                        : "A journal is corrupt; acknowledged records that had not reached the segment files may be lost.",
                    [
                        ("log.dir", directory.disk.disk.name), ("bytes.read", String(report.bytesRead)),
                        ("bytes.restored", String(report.bytesRestored)), ("damaged.writes", String(report.damagedWrites)),
                    ])
            }
            for warning in directory.directory?.warnings ?? [] {
                log(
                    .warning, "A log directory needed repair.",
                    [("log.dir", directory.disk.disk.name), ("reason", warning)])
            }
        }
    }

    // MARK: - Registration

    /// Asks to be let in. A broker that is the whole quorum has nobody who could take it for ready too early; others begin fenced.
    @_optimize(none)
    private func join(seed: UInt64, isClean: Bool) {
        var chance = SeededGenerator(seed: seed)
        let new = NewBroker(
            id: broker.config.nodeID, clusterID: broker.clusterID, incarnation: UUID128(using: &chance),
            endpoints: broker.config.endpoints.map {
                BrokerEndpoint(
                    name: $0.listener, host: $0.host, port: UInt16(clamping: $0.port), securityProtocol: 0)
            },
            rack: broker.config.rack,
            directories: directories.filter { $0.directory != nil }.map(\.disk.directoryID).sorted(), features: FeatureRange.served,
            startsFenced: !broker.config.quorum.isAlone, stoppedCleanly: isClean)
        emit(.post(.quorum(.request(.join(new)))))
    }

    /// The broker has a session and an epoch. The first time, everything comes up.
    @_optimize(none)
    func joined(epoch: Int64, _ image: ClusterImage) {
        brokerEpoch = epoch
        self.image = image
        imageOffset = image.lastOffset + 1
        if var startup {
            startup.isJoined = true
            self.startup = startup
            openPartitions(startup.history, startup.inParallel)
            self.startup = nil
            finishStart()
        } else {
            // The registration tells of the directories that there were at the start.
            let failed = directories.filter { $0.directory != nil && $0.isOffline }.map(\.disk.directoryID)
            if !failed.isEmpty { insist(.failDirectories(broker.config.nodeID, epoch: epoch, directories: failed)) }
            tellPlaces()
        }
        checkRoutes()
        logReporter.scan(image)
        reportStorage()
        comeUp()
    }

    /// Clients may come once the cluster counts on this broker: before that it leads nothing, and clients are told of no broker here.
    func comeUp() {
        guard !isUp, startup == nil, let own = image.brokers[broker.config.nodeID], !own.isFenced else { return }
        isUp = true
        emit(.up)
    }

    func joinRefused(_ error: MetadataError) {
        if startup != nil {
            return emit(.failed(StartError("The broker cannot be registered: \(error)")))
        }
        log(
            .critical, "Failed to re-register the broker; it serves no partitions to new clients.",
            [("reason", "\(error)")])
    }

    private func finishStart() {
        for index in directories.indices where directories[index].directory != nil {
            findLeftovers(in: index)
        }
        // Nobody may write to a full one before that is known.
        for directory in directories where !directory.isOffline {
            let look = SpaceLook(directory.disk)
            _ = look.step()
            ended(look)
        }
        // What recovery kept and no sync vouches for is committed once it is synced.
        for partition in upkeep.partitions() { scheduleSync(of: partition) }
        publishCounters()
    }
}
