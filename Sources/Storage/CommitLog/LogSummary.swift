import Ports
import Records
package import Vocabulary

/// What replication, elections and retention need to know of a log without opening it.
package struct LogSummary: Equatable, Sendable {
    package let startOffset: Offset
    package let endOffset: Offset
    package let sizeBytes: Int64
    package let segmentCount: Int32
    let epochs: LeaderEpochs
    let firstSegmentBytes: Int64
    /// From when `retention.ms` counts for the first segment.
    let firstSegmentTime: Int64
    let activeBaseOffset: Offset
    private(set) var activeCreatedAt: Int64
    private(set) var producers: [Producer]

    package var hasProducers: Bool { !producers.isEmpty }

    struct Producer: Equatable, Sendable {
        let id: Int64
        var touchedAt: Int64
    }

    /// Times from a clock that was ahead must not postpone rolls and expiry.
    mutating func limitTimes(to now: Timestamp) {
        activeCreatedAt = min(activeCreatedAt, now.milliseconds)
        for index in producers.indices {
            producers[index].touchedAt = min(producers[index].touchedAt, now.milliseconds)
        }
    }

    /// Like `Log.nextRetention`.
    func nextRetention(of partition: TopicPartition, _ config: LogConfig, now: Timestamp) -> Timestamp? {
        var due = RetentionPolicy.nextDeletion(
            config, logBytes: sizeBytes, firstBytes: firstSegmentBytes, firstTime: firstSegmentTime, now: now)
        if activeBaseOffset < endOffset {
            let rollMs = Segment.rollAfterMs(
                config, directory: partition.description, baseOffset: activeBaseOffset)
            due = min(due ?? .max, activeCreatedAt.adding(rollMs).adding(1))
        }
        if let oldest = producers.lazy.map(\.touchedAt).min(),
            let newest = producers.lazy.map(\.touchedAt).max()
        {
            // Opens the log once for all producers of one expiration period.
            let expirationMs = config.producerIDExpirationMs
            due = min(due ?? .max, min(newest, oldest.adding(expirationMs)).adding(expirationMs).adding(1))
        }
        return due.map { Timestamp(milliseconds: $0) }
    }

    func write(to output: inout FieldWriter) {
        for value in [
            startOffset.value, endOffset.value, sizeBytes, Int64(segmentCount), firstSegmentBytes,
            firstSegmentTime,
            activeBaseOffset.value, activeCreatedAt,
        ] { output.put(zigzag: value) }
        output.put(producers) { output, producer in
            output.put(zigzag: producer.id)
            output.put(zigzag: producer.touchedAt)
        }
        output.put(epochs.entries) { output, entry in
            output.put(zigzag: entry.epoch.value)
            output.put(zigzag: entry.startOffset.value)
        }
    }

    init(_ input: inout FieldReader) throws(FieldError) {
        (startOffset, endOffset) = try (Offset(input.zigzag64()), Offset(input.zigzag64()))
        (sizeBytes, segmentCount) = try (input.zigzag64(), input.zigzag32())
        (firstSegmentBytes, firstSegmentTime) = try (input.zigzag64(), input.zigzag64())
        activeBaseOffset = Offset(try input.zigzag64())
        activeCreatedAt = try input.zigzag64()
        producers = try input.array { input throws(FieldError) in
            try Producer(id: input.zigzag64(), touchedAt: input.zigzag64())
        }
        var epochs = LeaderEpochs()
        for _ in 0..<(try input.count(itemBytesMin: 2)) {
            _ = try epochs.assign(LeaderEpoch(input.zigzag32()), startOffset: Offset(input.zigzag64()))
        }
        self.epochs = epochs
    }

    /// Nil if the files do not hold exactly this log, so that opening them would give another.
    init?(_ log: Log) throws(DiskError) {
        let (first, active) = (log.segments[0], log.active)
        for segment in log.segments {
            guard log.disk.exists(segment.path), try log.disk.size(segment.log) == segment.size else {
                return nil
            }
        }
        var end = active.baseOffset
        if active.size > 0 {
            let position = Int64(try active.index.last(log.disk)?.position ?? 0)
            try active.forEachHeader(log.disk, from: position) { header, _ in end = Offset(header.nextOffset)
            }
        }
        guard end == log.endOffset else { return nil }
        if first.size > 0 { try log.indexes.loadTimes(of: first, end: log.segments.endOffset(at: 0)) }

        (startOffset, endOffset, sizeBytes) = (log.startOffset, end, log.sizeBytes)
        (segmentCount, epochs) = (Int32(log.segmentCount), log.sequencer.epochs)
        (firstSegmentBytes, firstSegmentTime) = (first.size, RetentionPolicy(log).newestTime(at: 0))
        (activeBaseOffset, activeCreatedAt) = (active.baseOffset, active.createdAt.milliseconds)
        producers = log.sequencer.producers.states.map { Producer(id: $0, touchedAt: $1.touchedAt) }.sorted {
            $0.id < $1.id
        }
    }
}
