package import Configuration

/// The properties of the replicated znode tree and its sessions, with ZooKeeper's names after `zookeeper.`.
package enum CoordinationProperties {
    package static let tickTime: Setting<Int64> = .init(
        "zookeeper.tickTime", 2000, in: .atLeast(1), as: .int,
        "Length of a tick in milliseconds. It only sets the default session timeout limits.")
    package static let minSessionTimeout: Setting<Int> = .init(
        "zookeeper.minSessionTimeout", -1, in: .atLeast(-1),
        "Lowest session timeout in milliseconds. -1 means 2 ticks.")
    package static let maxSessionTimeout: Setting<Int> = .init(
        "zookeeper.maxSessionTimeout", -1, in: .atLeast(-1),
        "Highest session timeout in milliseconds. -1 means 20 ticks.")
    package static let juteMaxbuffer: Setting<Int> = .init(
        "zookeeper.jute.maxbuffer", 1_048_575, in: .range(1024, 16_777_216),
        "Maximum size of a ZooKeeper request in bytes, which also limits znode data.")
    package static let enforceQuota: Setting<Bool> = .init(
        "zookeeper.enforceQuota", true,
        "Reject writes that exceed a hard quota. ZooKeeper's default is false.")
    package static let znodeContainerCheckIntervalMs: Setting<Int64> = .init(
        "zookeeper.znode.container.checkIntervalMs", 60_000, in: .atLeast(1), as: .int,
        "Interval between deletions of empty container znodes and expired TTL znodes.")

    package static let all: [ConfigDefinition] = .init(settings: [
        tickTime, minSessionTimeout, maxSessionTimeout, juteMaxbuffer, enforceQuota,
        znodeContainerCheckIntervalMs,
    ])
}
