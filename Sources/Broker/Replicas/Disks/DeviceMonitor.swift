import BrokerRuntime
import Journal
import Partitions
import Ports
import Vocabulary

/// Keeps the `WriteBudget` of one log directory current.
final class DeviceMonitor {
    /// A device that does less is sampled only with each tick, so that an idle broker stays idle.
    private static let busyBytesPerSecond: Double = 1e6

    private let loop: ControlEnvironment
    private let disk: BrokerDisk
    private var isScheduled: Bool = false

    init(_ disk: BrokerDisk, loop: ControlEnvironment) {
        (self.disk, self.loop) = (disk, loop)
        schedule(at: loop.now)
    }

    func tick() {
        guard !isScheduled, disk.standing != .offline else { return }
        let sharesDevice: Bool = disk.journal?.disk === disk.disk
        disk.writeBudget.update(
            disk.disk.deviceCounters, journalBytes: sharesDevice ? disk.journal?.writtenBytes ?? 0 : 0,
            at: loop.now, smallBytesMin: sharesDevice ? loop.broker.config.fsyncBytesMin : nil)
        let device: DeviceEstimate = disk.writeBudget.device
        guard device.isQueueing || device.rates.bytes >= Self.busyBytesPerSecond else { return }
        schedule(at: loop.now.adding(milliseconds: WritePlan.periodMs))
    }

    private func schedule(at time: Instant) {
        isScheduled = true
        loop.timers.schedule(time) { [unowned self] in
            isScheduled = false
            tick()
        }
    }
}
