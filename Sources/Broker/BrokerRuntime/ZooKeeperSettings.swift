package import Configuration
import CoreProperties

/// The `zookeeper.*` properties that govern the replicated znode tree and its sessions.
package struct ZooKeeperSettings: Sendable, Equatable {
    package var tickMs: Int64
    /// `zookeeper.minSessionTimeout`, `zookeeper.maxSessionTimeout`: what a client asks for is moved between them. By default 2
    /// and 20 ticks.
    package var sessionTimeoutMinMs: Int64
    package var sessionTimeoutMaxMs: Int64
    package var frameBytesMax: Int
    /// Bytes of one answer: a request of a few bytes can ask for all children of a node, or for the same data a
    /// thousand times. ZooKeeper has no such limit, but its clients take one to four million bytes.
    package var answerBytesMax: Int { max(16 << 20, 4 * frameBytesMax) }
    package var areExtendedTypesEnabled: Bool
    package var areQuotasEnforced: Bool
    package var containerCheckMs: Int64
    /// `zookeeper.skipACL`: nobody is asked for permission.
    package var skipsACLs: Bool
    /// `zookeeper.DigestAuthenticationProvider.superDigest`: `super:` and the base64 SHA-1 of `super:password`. Who knows the
    /// password may do everything. Never shown.
    package var superDigest: String?
    package var security = ZooKeeperSecurity()

    package init(_ values: some SettingSource = DefaultSettings()) {
        tickMs = values[CoordinationProperties.tickTime]
        frameBytesMax = values[CoordinationProperties.juteMaxbuffer]
        areExtendedTypesEnabled = values[CoordinationProperties.extendedTypesEnabled]
        areQuotasEnforced = values[CoordinationProperties.enforceQuota]
        containerCheckMs = values[CoordinationProperties.znodeContainerCheckIntervalMs]
        skipsACLs = ["yes", "true"].contains(values[CoordinationProperties.skipACL])
        // The protocol has 32 bits for a timeout.
        func timeout(_ setting: Setting<Int>, automatic: Int64) -> Int64 {
            min(Int64(Int32.max), values[setting] < 0 ? automatic : Int64(values[setting]))
        }
        sessionTimeoutMinMs = timeout(CoordinationProperties.minSessionTimeout, automatic: 2 * tickMs)
        sessionTimeoutMaxMs = timeout(CoordinationProperties.maxSessionTimeout, automatic: 20 * tickMs)
    }

    /// What connections to `zookeeper.listeners` are named by.
    package static let listenerName = "ZOOKEEPER"

    /// ZooKeeper's words, of which the whitelist names some.
    package static let knownCommands: Set<String> = [
        "conf", "cons", "crst", "dirs", "dump", "envi", "gtmk", "hash", "isro", "mntr", "ruok", "srst", "srvr", "stat",
        "stmk", "wchc", "wchp", "wchs",
    ]
}
