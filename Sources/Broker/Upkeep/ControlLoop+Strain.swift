import HashTreeCollections
import Loops
import Metadata
import Partitions
import Ports
import Vocabulary

/// Disks that are full or slow: the controller is told, so that others lead what lies there.
extension ControlLoop {
    /// Once a second.
    func checkPace() {
        guard now.instant >= nextPaceCheck else { return }
        nextPaceCheck = now.instant.adding(milliseconds: 1000)
        let limitMs = topicConfigs.integer(ofBroker: "log.dir.slow.sync.ms", else: 500)
        for index in directories.indices {
            let wasSlow = directories[index].pace.isSlow
            let time = directories[index].disk.takeSyncTime()
            directories[index].pace.note(time, limitMs: limitMs)
            if directories[index].pace.isSlow == wasSlow { continue }
            let syncMs = time == .max ? "unfinished" : String((time ?? 0) / 1_000_000)
            let fields = [("log.dir", directories[index].disk.disk.name), ("sync.ms", syncMs)]
            if wasSlow {
                log(.info, "A log directory's fsync latency is back to normal.", fields)
            } else {
                log(.warning, "A log directory is slow to fsync; moving leadership of its partitions to other brokers.", fields)
            }
        }
        tellStrain()
    }

    /// Compares with what the metadata says: two reports that overtook each other on their way would else leave the wrong one there.
    func tellStrain() {
        guard !isTellingStrain, startup == nil, image.brokers.count > 1, let known = image.brokers[broker.config.nodeID] else { return }
        var full: [UUID128] = []
        var strained: [UUID128] = []
        for directory in directories where !directory.isOffline {
            if directory.hasRefused {
                full.append(directory.disk.directoryID)
            } else if directory.pace.isSlow || directory.disk.standing == .full {
                strained.append(directory.disk.directoryID)
            }
        }
        if known.fullDirectories == full, known.strainedDirectories == strained { return }
        isTellingStrain = true
        submit(.strainDirectories(broker.config.nodeID, epoch: brokerEpoch, full: full, strained: strained)) { [unowned self] _ in
            isTellingStrain = false
        }
    }
}
