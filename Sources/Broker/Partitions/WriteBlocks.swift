/// The reasons for which a leader takes no writes. It takes them while there is none.
struct WriteBlocks: OptionSet, Sendable {
    let rawValue: UInt8

    /// The broker's metadata is stale, so the replica serves nothing, whatever its role.
    static var staleMetadata: WriteBlocks { WriteBlocks(rawValue: 1) }
    /// Another broker leads, but the role cannot change before a write has ended.
    static var deposed: WriteBlocks { WriteBlocks(rawValue: 2) }
    /// The log is moving to another directory.
    static var logMove: WriteBlocks { WriteBlocks(rawValue: 4) }
    static var handover: WriteBlocks { WriteBlocks(rawValue: 8) }
    /// The broker is about to exit, after which a follower is elected.
    static var shutdown: WriteBlocks { WriteBlocks(rawValue: 16) }

    /// With these, it serves no reads either.
    static var resigning: WriteBlocks { [.staleMetadata, .deposed] }
    /// These end in a moment, so a write waits instead of failing.
    static var pausing: WriteBlocks { [.logMove, .handover] }

    mutating func set(_ block: WriteBlocks, _ isSet: Bool) {
        self = isSet ? union(block) : subtracting(block)
    }
}
