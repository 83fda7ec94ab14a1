import BrokerRuntime
import Configuration
import CoreProperties
import Partitions
import Replicas
import Vocabulary

/// When the scan of all logs is due, and where it continues. A scan takes days, so both survive a restart.
final class ScrubSchedule {
    /// After a start, recovery and catching up need the disk more.
    private static let startDelayMs: Int64 = 60_000
    private static let saveIntervalMs: Int64 = 10_000

    private let loop: ControlEnvironment
    private let file: ProgressFile
    private var notBefore: Instant?
    private var beganAt: Timestamp?
    /// Nil once the scan has ended.
    private var position: LogScrub.Position?
    private weak var running: LogScrub?
    private var nextSave: Instant

    init(loop: ControlEnvironment) {
        (self.loop, file, nextSave) = (loop, ProgressFile("scrub-progress", loop: loop), loop.now)
    }

    /// Call only while no scan is running.
    func takeDue() -> LogScrub? {
        let (intervalMs, now) = (loop.configs[LogProperties.scrubIntervalMs], loop.turn.now.timestamp)
        guard intervalMs > 0 else { return nil }
        notBefore = notBefore ?? loop.now.adding(milliseconds: min(intervalMs, Self.startDelayMs))
        file.load { [unowned self] in try read(&$0) }
        guard file.isLoaded, let notBefore, loop.now >= notBefore else { return nil }
        if position == nil {
            // A start in the future was recorded with a wrong clock.
            if let beganAt, (0..<intervalMs).contains(now.milliseconds - beganAt.milliseconds) { return nil }
            beganAt = now
        }
        // Twice the rate that would just finish within the interval.
        let bytesPerSecond: Int64 = loop.schedule.logBytes / max(1, intervalMs / 1000) * 2
        let scrub = LogScrub(
            loop.schedule.partitions { $0.highWatermark > 0 }, from: position,
            bytesAtOnce: Int(bytesPerSecond))
        running = scrub
        return scrub
    }

    func stepEnded(_ scrub: LogScrub) {
        guard scrub === running else { return }
        position = scrub.position
        guard position == nil || loop.now >= nextSave else { return }
        nextSave = loop.now.adding(milliseconds: Self.saveIntervalMs)
        file.save(write)
    }

    private func write(_ output: inout FieldWriter) {
        output.put(zigzag: beganAt?.milliseconds ?? 0)
        output.put(position) { output, position in
            output.put(position.partition.topic)
            output.put(zigzag: position.partition.partition)
            output.put(zigzag: position.offset.value)
        }
    }

    private func read(_ input: inout FieldReader) throws(FieldError) {
        beganAt = Timestamp(milliseconds: try input.zigzag64())
        position = try input.optional { input throws(FieldError) -> LogScrub.Position in
            try (TopicPartition(topic: input.string(), partition: input.zigzag32()), Offset(input.zigzag64()))
        }
    }
}
