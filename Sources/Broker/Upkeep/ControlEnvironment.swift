package import BrokerRuntime
import Configuration
import CoreProperties
package import Metadata
import Partitions
import RemoteLog
package import Vocabulary

/// What all parts of the control loop share. Only `ControlLoop` and `BrokerLifecycle` change it.
///
/// It outlives the parts, so the closures that they leave with it capture them as `unowned`.
package final class ControlEnvironment {
    /// By the index of the data loop.
    private var wakeUps: [Int: [Partition]] = [:]
    enum Phase {
        /// The broker waits for its registration, and has opened no logs.
        case registering
        /// The logs are open, but the broker is still fenced.
        case fenced
        case serving
    }

    package let broker: Broker
    package let nodeID: BrokerID
    package let turn: LoopTurn
    let work: BackgroundWork
    let timers: ControlTimers = ControlTimers()
    let remote: RemoteIO
    let directories: LogDirectories
    /// The local replicas, and when each is due for maintenance.
    let upkeep: Upkeep
    /// The committed metadata that this broker has received.
    package internal(set) var image: ClusterImage = ClusterImage()
    /// The offset after the image's last record.
    var imageOffset: Offset = 0
    var brokerEpoch: Int64 = -1
    var phase: Phase = .registering
    package internal(set) var isStopped: Bool = false
    private(set) var configs: TopicConfigs

    init(broker: Broker, directories: [OpenedDirectory], now: Moment) {
        self.broker = broker
        nodeID = broker.config.nodeID
        turn = LoopTurn(now: now, clock: broker.clock)
        work = BackgroundWork(loop: .control, turn: turn)
        remote = RemoteIO(loop: .control, broker: broker, turn: turn, work: work, schedule: timers.schedule)
        self.directories = LogDirectories(directories)
        configs = TopicConfigs(
            broker.config.effective(in: image))
        upkeep = Upkeep(directories: directories.count, configs, now: now)
    }

    package var now: Instant { turn.now.instant }

    package var effectiveConfigs: EffectiveConfigs {
        broker.config.effective(in: image)
    }

    /// Applies the image's broker configuration.
    func reconfigure() {
        configs = TopicConfigs(effectiveConfigs)
        upkeep.configure(configs, now: turn.now)
        let throttles = broker.throttles
        throttles.leader.limit(to: configs[ReplicationProperties.leaderReplicationThrottledRate])
        throttles.follower.limit(
            to: configs[ReplicationProperties.followerReplicationThrottledRate])
        throttles.logDirectories.limit(
            to: configs[ReplicationProperties.alterLogDirsIOMaxBytesPerSecond])
        broker.remote.copyRate.limit(to: configs.remote.copyBytesPerSecond)
        broker.remote.fetchRate.limit(
            to: configs[TieringProperties.fetchMaxBytesPerSecond])
        broker.remote.cache.limit(
            to: Int(configs[TieringProperties.cacheBytes]))
        directories.cordon(configs[LogProperties.cordonedLogDirs])
    }

    @inline(never)
    func post(_ mail: Mail) { turn.emit(.post(mail)) }

    @inline(never)
    package func log(_ level: LogLine.Level, _ message: String, _ fields: [(key: String, value: String)] = [])
    {
        turn.log(level, message, fields)
    }

    func after(ms: Int64, _ action: @escaping () -> Void) {
        timers.schedule(now.adding(milliseconds: ms), action)
    }

    /// - Parameter loops: the mask that a method of `Partition` returned.
    func wake(_ loops: UInt64, for partition: Partition) {
        var rest = loops
        while rest != 0 {
            let index = rest.trailingZeroBitCount
            rest &= rest - 1
            invariant(
                index < broker.config.dataLoops, "unknown data loop \(index) is waiting for \(partition.id)")
            wakeUps[index, default: []].append(partition)
        }
    }

    /// Posts one message per data loop, because a failover wakes all partitions at once.
    func postWakeUps() {
        for index in wakeUps.keys.sorted() {
            post(.data(.advanced(wakeUps.removeValue(forKey: index) ?? []), to: LoopID(index)))
        }
    }
}
