package import Vocabulary

/// Which tombstones and transaction markers a log lacks because they expired.
///
/// A log never holds a record without the tombstone or marker that it needs. Pieces of two logs, or of one log at two
/// times, can. So the part below `mark.offset` may only be copied whole, from one broker, in one generation.
package struct RemovalHistory: Equatable, Sendable {
    package struct Mark: Equatable, Sendable {
        /// No tombstone or marker has expired at or after this offset.
        package var offset: Offset
        /// Changes with every removal.
        package var generation: Int64

        package init(offset: Offset = 0, generation: Int64 = 0) {
            self.offset = offset
            self.generation = generation
        }
    }

    /// The log that a replica copies.
    package struct Source: Equatable, Sendable {
        package let broker: BrokerID
        package let mark: Mark

        package init(broker: BrokerID, mark: Mark) {
            self.broker = broker
            self.mark = mark
        }
    }

    static let fileName: String = "compaction-removals"

    package private(set) var mark = Mark()
    /// The source from which this log was last copied from its start.
    @Indirect private var source: Source?

    /// Whether a log that ends at `end` gets every tombstone and marker that it needs from `leader`.
    package func canContinue(at end: Offset, from leader: Source) -> Bool {
        end >= leader.mark.offset || source == leader
    }

    /// Whether the mark was taken from a source whose copy was not finished.
    package func isAhead(of end: Offset, following leader: Source) -> Bool {
        mark.offset > end && source != leader
    }

    func removing(below offset: Offset, now: Timestamp) -> RemovalHistory {
        next(offset: max(mark.offset, offset), source: source, now: now)
    }

    func copying(from source: Source, now: Timestamp) -> RemovalHistory {
        next(offset: source.mark.offset, source: source, now: now)
    }

    func limited(to end: Offset, now: Timestamp) -> RemovalHistory {
        next(offset: min(mark.offset, end), source: nil, now: now)
    }

    /// The clock keeps a log that lost this file from repeating a generation.
    private func next(offset: Offset, source: Source?, now: Timestamp) -> RemovalHistory {
        var next = self
        next.mark = Mark(offset: offset, generation: max(mark.generation.adding(1), now.milliseconds))
        next.source = source
        return next
    }

    func encode() -> [UInt8] {
        ChecksummedFile.encode { output in
            mark.write(to: &output)
            output.put(source) { output, source in
                output.put(source.broker)
                source.mark.write(to: &output)
            }
        }
    }

    /// - Returns: nil if the bytes are corrupt.
    static func decode(_ bytes: [UInt8]) -> RemovalHistory? {
        ChecksummedFile.decode(bytes) { input in
            var history = RemovalHistory()
            history.mark = try Mark.read(&input)
            history.source = try input.optional { input throws(FieldError) in
                Source(broker: try input.broker(), mark: try Mark.read(&input))
            }
            return history
        }
    }
}

extension RemovalHistory.Mark {
    fileprivate func write(to output: inout FieldWriter) {
        output.put(zigzag: offset.value)
        output.put(zigzag: generation)
    }

    fileprivate static func read(_ input: inout FieldReader) throws(FieldError) -> Self {
        try Self(offset: Offset(input.zigzag64()), generation: input.zigzag64())
    }
}
