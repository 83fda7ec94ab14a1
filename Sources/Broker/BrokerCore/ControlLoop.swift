package import BrokerRuntime
import CommitLog
import Metadata
import Partitions
import Ports
package import Vocabulary

/// A broker's control loop: applies the committed metadata, maintains the logs and runs the admin requests. It
/// only passes events to `ControlServices`.
///
/// Confined to one thread. It reads no clock and never waits for an fsync. Unlike a data loop, it may take
/// milliseconds per call, and cuts longer work into slices.
package final class ControlLoop {
    let loop: ControlEnvironment
    let services: ControlServices
    private let execute: (RoutedRequest) -> Void

    /// Asks the quorum to register the broker. The logs are opened when it has.
    /// - Parameter makeHandlers: returns the function that executes this loop's requests.
    package init(
        broker: Broker, directories: [OpenedDirectory], seed: UInt64, now: Moment,
        inParallel: @escaping ParallelFor,
        makeHandlers: (ControlServices) -> (RoutedRequest) -> Void
    ) {
        loop = ControlEnvironment(broker: broker, directories: directories, now: now)
        services = ControlServices(loop: loop, seed: seed, inParallel: inParallel)
        execute = makeHandlers(services)
        services.lifecycle.register(directories, seed: seed)
    }

    // MARK: - Calls from the host

    package func deliver(_ message: ControlMessage, now: Moment) {
        LoopGuard.run { handle(message, now: now) }
    }

    private func handle(_ message: ControlMessage, now: Moment) {
        loop.turn.begin(at: now)
        if loop.isStopped { return }
        switch message {
        case .quorum(let news): handle(news)
        case .request(let request): execute(request)
        case .worked(let work): loop.work.finished(work)
        case .callback(let run): run()
        case .synced(let outcomes): services.syncer.synced(outcomes)
        case .journalFills(let disk): services.syncer.freeJournalSpace(on: disk)
        case .journalFailed(let disk, let error): services.syncer.journalFailed(of: disk, error)
        case .tailFull(let entry): services.tails.write(entry)
        case .tailBudgetLow: services.tails.writeAll()
        case .diskFailed(let disk, let error): services.disks.failed(disk, error)
        case .nextProducerID(let callback): services.producerIDs.next(callback)
        case .producerIDsWanted(let id): services.producerIDs.allocateBlock(for: id)
        case .createTopics(let names, let callback):
            // The default settings would make the registry's topic unusable.
            let reserved = loop.broker.config.servesSchemas ? TopicName.schemas : nil
            services.controller.autoCreateTopics(
                names.filter { !services.initialTopics.isPending($0) && $0 != reserved }, callback)
        case .command(let command, let callback):
            services.controller.submit(command, deadline: loop.now.adding(milliseconds: 5000)) { [loop] in
                loop.post(callback.mail($0.result))
            }
        case .isrProposed(let proposal): services.isr.add(proposal)
        case .segmentUnreadable(let disk, let file): services.scrubber.segmentUnreadable(file, on: disk)
        case .suspected(let partition, let offset): services.scrubber.suspect(partition, from: offset)
        case .retentionPermitted(let partition, let end):
            if partition.tier.isTiered {
                services.tiering.retention.trim(partition, to: end)
            } else {
                loop.upkeep.permitRetention(in: partition, upTo: end)
            }
        case .replicaCorrupt(let partition): services.losses.replaceCorrupt(partition)
        case .truncationRefused(let partition, let epoch):
            services.losses.truncationRefused(by: partition, epoch: epoch)
        case .stopsSoon: services.lifecycle.handOverLeadership()
        }
    }

    /// Runs what is due, and the next slice of long work.
    /// - Returns: when to call again at the latest.
    package func advance(to now: Moment) -> Instant? { LoopGuard.run { runDue(at: now) } }

    private func runDue(at now: Moment) -> Instant? {
        loop.turn.begin(at: now)
        if loop.isStopped { return nil }
        services.controller.expire()
        if loop.phase == .registering { return services.controller.nextDeadline }
        services.roles.retry()
        services.provisioner.retry()
        services.reconciler.runSlice()
        if now.instant >= loop.upkeep.nextTick { tick() }
        services.isrMonitor.advance()
        services.isr.flush()
        services.losses.sendDueReports()
        services.storage.refreshIfDue()
        services.mover.advance()
        services.deleter.advance()
        loop.timers.fire(at: now.instant)
        services.tiering.advance()
        services.syncer.advance()
        if services.topics.hasChanges { return now.instant }
        let hasRetries = services.roles.hasRetries || services.provisioner.hasRetries
        return [
            services.controller.nextDeadline, services.mover.resumesAt, services.deleter.nextWake,
            services.losses.nextReport, services.provisioner.nextWake, services.isrMonitor.nextWake,
            loop.timers.nextWake, services.tiering.nextWake,
            hasRetries ? now.instant.adding(milliseconds: BusyPartitions.retryMs) : services.syncer.retryAt,
        ].reduce(loop.upkeep.nextTick, Instant.earliest)
    }

    package func takeOutbound() -> [LoopEffect] {
        loop.postWakeUps()
        services.leaderChanges.post()
        return loop.turn.takeEffects()
    }

    /// Blocks. The data loops have stopped, and the host has completed their fsyncs.
    package func shutdown(now: Moment) {
        loop.turn.begin(at: now)
        if loop.isStopped { return }
        loop.isStopped = true
        services.provisioner.stop()
        services.mover.stop()
        services.closedLogs.stop()
        services.lifecycle.closeLogs()
    }

    private func tick() {
        services.disks.tick()
        services.tails.tick()
        services.closedLogs.tick()
        if loop.phase == .serving {
            services.initialTopics.create()
            services.scrubber.tick()
            services.cleaner.startIfDue()
        }
        services.syncer.resumeJournalRounds()
        services.maintenance.tick()
        services.publishMetrics()
    }

    // MARK: - Events from the quorum

    private func handle(_ news: QuorumNews) {
        switch news {
        case .committed(let image, let records, let offset): apply(records, image, offset)
        case .replaced(let image): apply(snapshot: image)
        case .joined(let epoch, let image): registered(epoch: epoch, image)
        case .joinRefused(let error): services.lifecycle.registrationRejected(error)
        case .commandEnded(let id, let outcome): services.controller.commandEnded(id, outcome)
        case .leader(let id): loop.broker.topology.update { $0.controller = id }
        case .adminEnded(let id, let result): loop.broker.admin.ended(id, result)
        case .failed(let reason):
            stop(because: "The log directory that holds the metadata log failed: \(reason)")
        case .mustStop(let message): stop(because: message)
        }
    }

    /// Without the metadata log, the broker and its clients would act on stale metadata.
    private func stop(because message: String) {
        services.controller.failAll(MetadataError(.kafkaStorageError, message))
        loop.turn.emit(.failed(StartError(message)))
    }

    private func apply(_ records: [MetadataRecord], _ image: ClusterImage, _ offset: Offset) {
        let previous = loop.image
        (loop.image, loop.imageOffset) = (image, offset)
        if loop.phase == .registering { return services.loader.noteChanges(records) }
        loop.broker.topology.update { $0.image = image }
        if records.contains(where: \.changesBrokerConfig) {
            reconfigure()
            services.reconciler.noteDefaultsChanged()
        }
        services.tiering.noteChanges(records)
        services.reconciler.noteChanges(records)
        services.losses.noteChanges(records)
        imageChanged()
        // Last, so that new leaders do not wait for it.
        services.health.countChanges(records, since: previous)
        services.health.logBrokerChanges(records)
    }

    private func apply(snapshot image: ClusterImage) {
        (loop.image, loop.imageOffset) = (image, image.lastOffset + 1)
        if loop.phase == .registering { return }
        loop.broker.topology.update { $0.image = image }
        reconfigure()
        services.tiering.noteSnapshot()
        services.reconciler.noteSnapshot()
        services.health.checkRoutes()
        services.losses.scanForElections()
        imageChanged()
    }

    private func imageChanged() {
        services.storage.confirmIfUpgraded()
        services.reconciler.runSlice()
        services.lifecycle.serveIfUnfenced()
    }

    private func reconfigure() {
        loop.reconfigure()
        services.cleaner.configChanged()
    }

    @_optimize(none)
    private func registered(epoch: Int64, _ image: ClusterImage) {
        (loop.brokerEpoch, loop.image, loop.imageOffset) = (epoch, image, image.lastOffset + 1)
        if loop.phase == .registering {
            LoopGuard.run(isOnLoop: false) { openLogs() }
        } else {
            services.disks.reportFailedDirectories()
            services.mover.reportLocations()
        }
        UserBootstrap(loop: loop, controller: services.controller).brokerRegistered()
        services.health.checkRoutes()
        services.losses.scanForElections()
        services.losses.reportLosses { [unowned services] in services.storage.confirm() }
        services.lifecycle.serveIfUnfenced()
    }

    private func openLogs() {
        reconfigure()
        services.loader.load()
        loop.phase = .fenced
        services.disks.measureSpaceNow()
        for partition in loop.upkeep.partitions(where: { $0.reader?.isClosed != true }) {
            services.cleaner.logOpened(partition)
            // Recovered records are committed once they are durable.
            services.syncer.sync(partition)
        }
        services.publishMetrics()
    }
}

extension MetadataRecord {
    fileprivate var changesBrokerConfig: Bool {
        switch self {
        case .configSet(let resource, _, _), .configRemoved(let resource, _): resource.kind == .broker
        case .featureSet(let name, _): name == MetadataVersion.feature
        default: false
        }
    }
}
