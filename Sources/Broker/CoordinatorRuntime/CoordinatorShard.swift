package import Coordinators
package import Partitions
package import Vocabulary

/// One partition of a coordinator's topic, during one leader epoch of this broker, and the state machine for it.
package final class CoordinatorShard<Machine: CoordinatorMachine> {
    /// Belongs to the work pool until `isLoaded`. The runtime hands out only loaded shards.
    package let machine: Machine
    let log: ShardLog
    var isLoaded: Bool = false
    /// That of the machine's image.
    var topologyVersion: UInt64?
    /// The partition was not writable when the machine's timers were due.
    var isStalled: Bool = false

    init(_ partition: Partition, epoch: LeaderEpoch, machine: Machine) {
        log = ShardLog(partition, epoch: epoch)
        self.machine = machine
    }

    package var partition: Partition { log.partition }
    package var epoch: LeaderEpoch { log.epoch }
    package var index: Int32 { partition.id.partition }

    /// - Parameter keys: the groups or transactional ids that the new records are about. Nil: any.
    package func noteAppend(upTo end: Offset, keys: [String]?) { log.noteAppend(upTo: end, keys: keys) }

    /// The state of one group or transactional id.
    package func state(of key: String) -> ShardState { ShardState(log: log, key: key) }

    package var wholeState: ShardState { ShardState(log: log, key: nil) }
}

/// State that a response shows, and that must therefore be committed first.
package struct ShardState {
    let log: ShardLog
    let key: String?
}
