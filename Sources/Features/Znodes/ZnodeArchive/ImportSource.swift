import Coordination

/// The contents of a ZooKeeper data directory or a backup.
package struct ImportSource {
    package struct Findings {
        /// Damage that loses no acknowledged write.
        package var warnings: [String] = []
        /// Signs that acknowledged writes are missing.
        package var losses: [String] = []
    }

    /// Sorted by path, so parents come first. Without ephemeral znodes.
    let nodes: [ArchivedZnode]
    package let zxid: Int64
    package let ephemeralCount: Int
    package let findings: Findings

    /// - Parameter pages: encoded `ExportPage`s.
    package static func exported(_ pages: [[UInt8]], at zxid: Int64) throws -> ImportSource {
        var tree = SourceTree()
        for page in pages { for node in try ExportPage(decoding: page).nodes { tree.put(node) } }
        return try tree.finish(at: zxid, findings: Findings())
    }

    /// Where the cluster's zxids continue. Clients may have seen more than the files show: elections without a write,
    /// or writes after a backup. The upper half of ZooKeeper's zxid is the epoch.
    var nextZxid: Int64 { ((zxid >> 32) + (zxid < ImportStep.zxidMax / 2 ? 1024 : 1)) << 32 }
}
