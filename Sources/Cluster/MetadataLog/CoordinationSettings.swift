package import Configuration
import CoreProperties

/// The `zookeeper.*` properties that govern the replicated znode tree and its sessions.
package struct CoordinationSettings: Sendable, Equatable {
    package var tickMs: Int64
    /// `zookeeper.minSessionTimeout`, `zookeeper.maxSessionTimeout`: what a client asks for is moved between them. By default 2
    /// and 20 ticks.
    package var sessionTimeoutMinMs: Int64
    package var sessionTimeoutMaxMs: Int64
    package var frameBytesMax: Int
    /// Bytes of one answer: a request of a few bytes can ask for all children of a node, or for the same data a
    /// thousand times. ZooKeeper has no such limit, but its clients take one to four million bytes.
    package var answerBytesMax: Int { max(16 << 20, 4 * frameBytesMax) }
    package var areQuotasEnforced: Bool
    package var containerCheckMs: Int64

    package init(_ values: some SettingSource = DefaultSettings()) {
        tickMs = values[CoordinationProperties.tickTime]
        frameBytesMax = values[CoordinationProperties.juteMaxbuffer]
        areQuotasEnforced = values[CoordinationProperties.enforceQuota]
        containerCheckMs = values[CoordinationProperties.znodeContainerCheckIntervalMs]
        // The protocol has 32 bits for a timeout.
        func timeout(_ setting: Setting<Int>, automatic: Int64) -> Int64 {
            min(Int64(Int32.max), values[setting] < 0 ? automatic : Int64(values[setting]))
        }
        sessionTimeoutMinMs = timeout(CoordinationProperties.minSessionTimeout, automatic: 2 * tickMs)
        sessionTimeoutMaxMs = timeout(CoordinationProperties.maxSessionTimeout, automatic: 20 * tickMs)
    }
}
