import Ports

/// A flag that survives a crash: an empty file next to the metadata log.
struct MarkerFile {
    enum Kind: String {
        /// The replica may have lost entries or votes, and has not caught up with a leader since.
        case catchingUp = "catching-up"
        /// The broker is replacing the voter that had its node id and another directory.
        case replacingVoter = "replacing-voter"
    }

    private let disk: any Disk
    private let path: String
    private(set) var isSet: Bool

    init(_ kind: Kind, on disk: any Disk) {
        self.disk = disk
        path = QuorumLog.directory + "/" + kind.rawValue
        isSet = disk.exists(path)
    }

    /// Waits for the disk if the flag changes.
    mutating func set(_ value: Bool) throws(DiskError) {
        guard value != isSet else { return }
        if value { disk.close(try disk.open(path, .create)) } else { try disk.remove(path) }
        try disk.sync(.directory(QuorumLog.directory))
        isSet = value
    }
}
