import Synchronization
package import Vocabulary

/// The lag of the groups and queues that this broker has coordinated in the last 15 minutes.
package final class BacklogHistory: Sendable {
    package struct Backlog: Equatable, Sendable {
        package private(set) var waiting: Int64 = 0
        package private(set) var scheduled: Int64 = 0
        package private(set) var inFlight: Int64 = 0
        /// The age of the oldest waiting record; -1 if there is none, or it is unknown.
        package private(set) var oldestMs: Int64 = -1

        package init() {}

        /// - Parameter oldest: the Unix time of the oldest waiting record, in milliseconds.
        package mutating func add(
            waiting: Int64, scheduled: Int64 = 0, inFlight: Int64 = 0, oldest: Int64?, now: Timestamp
        ) {
            self.waiting &+= waiting
            self.scheduled &+= scheduled
            self.inFlight &+= inFlight
            if let oldest, oldest >= 0 { oldestMs = max(oldestMs, 0, now.milliseconds - oldest) }
        }
    }

    package typealias Sample = (at: Instant, backlog: Backlog)

    package static let groupsMax: Int = 2000
    private static let spanMs: Int64 = 900_000
    /// Coordinators measure every 10 s.
    private static let samplesMax: Int = 90

    private let groups: Mutex<[ExactText: [Sample]]> = Mutex([:])

    package init() {}

    package func record(_ backlogs: [ExactText: Backlog], at now: Instant) {
        let sorted = backlogs.sorted { $0.key < $1.key }
        groups.withLock { groups in
            for name in groups.compactMap({ Self.isRecent($1[$1.count - 1], now) ? nil : $0 }) {
                groups[name] = nil
            }
            for (name, backlog) in sorted where groups.count < Self.groupsMax || groups[name] != nil {
                if groups[name]?.count == Self.samplesMax { groups[name]?.removeFirst() }
                groups[name, default: []].append((now, backlog))
            }
        }
    }

    /// Oldest first.
    package func samples(of group: ExactText, now: Instant) -> [Sample] {
        groups.withLock { $0[group] ?? [] }.filter { Self.isRecent($0, now) }
    }

    private static func isRecent(_ sample: Sample, _ now: Instant) -> Bool {
        now.milliseconds(since: sample.at) <= spanMs
    }
}
