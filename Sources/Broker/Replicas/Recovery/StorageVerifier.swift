import BrokerRuntime
import HashTreeCollections
import Metadata
import Partitions
import Ports
import Vocabulary

/// Writes the storage epoch into the log directories and records it with the controller. Only then does the
/// broker ask to be unfenced.
package final class StorageVerifier: LoopService {
    private let loop: ControlEnvironment
    private let controller: ControllerClient
    private let disks: DiskMonitor
    private let health: HealthMonitor
    private var refresh: StorageEpochRefresh = StorageEpochRefresh()
    private var isWriting: Bool = false
    /// The `metadata.version` at which the directories were confirmed since the start.
    private var confirmedAt: MetadataVersion?

    package init(
        loop: ControlEnvironment, controller: ControllerClient, disks: DiskMonitor, health: HealthMonitor
    ) {
        self.loop = loop
        self.controller = controller
        self.disks = disks
        self.health = health
    }

    /// The controller must already know of everything that the directories have lost.
    package func confirm() {
        if confirmedAt != nil { return unfence() }
        if !isWriting {
            write(epoch: loop.image.metadataVersion >= .verifiedStorage ? loop.brokerEpoch : nil)
        }
    }

    package func confirmIfUpgraded() {
        guard confirmedAt == .initial, loop.image.metadataVersion > .initial else { return }
        confirmedAt = nil
        confirm()
    }

    func advance() {
        guard loop.phase == .serving, confirmedAt == .verifiedStorage, !isWriting,
            refresh.isDue(
                at: loop.now,
                isDegraded: health.hasUnderReplicatedPartitions
                    || loop.image.brokers.values.contains { $0.isFenced }
                    || loop.image.controllers.values.contains { $0.isFenced })
        else { return }
        write(epoch: loop.brokerEpoch)
    }

    private func write(epoch: Int64?) {
        isWriting = true
        let work = StorageConfirmation(loop.directories, epoch: epoch)
        loop.work.run(work) { [unowned self] in finish(work) }
    }

    @_optimize(none)
    private func finish(_ work: StorageConfirmation) {
        isWriting = false
        for case (let disk, let error?) in work.outcomes where !error.isResourceShortage {
            disks.failed(disk, error)
        }
        // After a refresh there is nothing to record.
        if confirmedAt == .verifiedStorage { return }
        guard let epoch = work.epoch else {
            confirmedAt = .initial
            return loop.image.metadataVersion == .initial ? unfence() : confirmIfUpgraded()
        }
        guard epoch == loop.brokerEpoch else { return confirm() }
        let written = work.outcomes.filter { $0.error == nil }.map(\.disk.directoryID)
        controller.submitWithRetry(.recordStorageEpoch(loop.nodeID, epoch: epoch, directories: written)) {
            [unowned self] in
            confirmedAt = .verifiedStorage
            unfence()
        }
    }

    private func unfence() {
        if loop.broker.config.isControllerOnly {
            return BrokerLifecycle(loop: loop, controller: controller).serve()
        }
        guard loop.image.brokers[loop.nodeID]?.isFenced == true else { return }
        controller.submitWithRetry(.unfenceBroker(loop.nodeID, epoch: loop.brokerEpoch))
    }
}
