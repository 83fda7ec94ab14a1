package import Metadata
package import Vocabulary

/// The planner's input: the cluster as it will be after the reassignments in progress.
package struct ClusterModel: Sendable {
    package struct Directory: Sendable {
        package let path: String
        /// The bytes of replicas at which it rejects writes. Nil if unknown.
        package let capacity: Int64?
        /// The part of `capacity` that no move may use.
        package var reserve: Int64 = 0
        /// At the replicas' peak sizes. Includes those that are moving away.
        package var storedBytes: Int64 = 0
        package var isCordoned: Bool = false

        package init(path: String, capacity: Int64?) { (self.path, self.capacity) = (path, capacity) }
    }

    package struct Broker: Sendable {
        package let id: BrokerID
        package let rack: String?
        package var isRunning: Bool
        /// Those that work, and a cordoned one for any offline replicas. Empty if the broker has not reported them.
        package var directories: [Directory]

        package init(id: BrokerID, rack: String?, isRunning: Bool = true, directories: [Directory] = []) {
            (self.id, self.rack, self.isRunning, self.directories) = (id, rack, isRunning, directories)
        }

        package var acceptsReplicas: Bool { isRunning && directories.contains { !$0.isCordoned } }
    }

    /// Why a replica is out of sync.
    package enum Lag: Sendable {
        case behind
        /// Its directory is full, or its broker is demoted.
        case blocked
        /// Its directory has failed.
        case offline
    }

    package struct Partition: Sendable {
        package let name: TopicPartition
        /// The preferred leader is the first.
        package var replicas: [BrokerID]
        /// For each replica, an index into its broker's directories. Empty if all are 0.
        private var directories: [Int] = []
        /// The brokers that a reassignment in progress removes.
        package var removing: [BrokerID] = []
        /// Those to which it is still copying.
        package var adding: [BrokerID] = []
        package var outOfSync: [BrokerID: Lag] = [:]
        package var bytes: Int64
        /// The size that it is expected to reach again, if that is more than `bytes`.
        package var peakBytes: Int64 = 0
        /// The recent write rate.
        package var bytesPerSecond: Int64 = 0
        /// The write rate over a longer time, from the replica that has watched it longest.
        package var mean: (bytesPerSecond: Int64, seconds: Int32)?
        /// It has just moved, so automatic balancing does not move it to even out bytes.
        package var isResting: Bool = false
        package var isMoving: Bool = false
        package var hasLeader: Bool = true
        package var isPinned: Bool = false
        /// It is to gain replicas up to this number, as far as there are brokers.
        package var replicaTarget: Int = 0
        package var isTiered: Bool = false
        /// No task may move it until the bucket has its records again.
        package var awaitsBucket: Bool = false

        package init(_ name: TopicPartition, replicas: [BrokerID], bytes: Int64 = 0) {
            (self.name, self.replicas, self.bytes) = (name, replicas, bytes)
        }

        /// What it counts as, for disk limits and for balance.
        var plannedBytes: Int64 { max(bytes, peakBytes) }

        package subscript(directoryOn broker: BrokerID) -> Int {
            get { directories.isEmpty ? 0 : replicas.firstIndex(of: broker).map { directories[$0] } ?? 0 }
            set {
                guard newValue != self[directoryOn: broker], let place = replicas.firstIndex(of: broker)
                else { return }
                if directories.isEmpty { directories = replicas.map { _ in 0 } }
                directories[place] = newValue
            }
        }

        fileprivate mutating func reassign(to target: [BrokerID]) {
            if !directories.isEmpty { directories = target.map { self[directoryOn: $0] } }
            adding = target.filter { adding.contains($0) || !replicas.contains($0) && !removing.contains($0) }
            (removing, replicas, isMoving) = (
                (removing + replicas).filter { !target.contains($0) }, target, true
            )
        }
    }

    /// The registered ones, sorted by id.
    package var brokers: [Broker]
    /// Those of a topic are adjacent.
    package var partitions: [Partition]
    /// Automatic balancing has just evened out the leaders, and does not do so again yet.
    package var areLeadersResting: Bool = false

    package init(brokers: [Broker], partitions: [Partition]) {
        (self.brokers, self.partitions) = (brokers, partitions)
    }

    /// Treats the moves as in progress.
    package mutating func begin(_ moves: [ReplicaMove]) {
        if moves.isEmpty { return }
        let byName = Dictionary(moves.map { ($0.partition, $0) }) { $1 }
        for index in partitions.indices {
            guard let move = byName[partitions[index].name] else { continue }
            partitions[index].reassign(to: move.to)
            for (id, path) in move.directories {
                partitions[index][directoryOn: id] =
                    brokers.first { $0.id == id }?.directories.firstIndex { $0.path == path } ?? 0
            }
        }
    }
}
