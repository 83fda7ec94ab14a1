package import Partitions
import Synchronization

/// How busy a broker's data loops are, and where records should therefore flow.
///
/// Producers, consumers and replication on one loop need no messages between threads, and share their system calls. So
/// they start on the first loop, and spread only from a loop that is busy.
package final class LoopLoads: Sendable {
    package enum Move: Equatable {
        /// About half of the load.
        case spread(to: LoopID)
        /// All of it.
        case gather(on: LoopID)
    }

    /// How often a loop reports.
    package static let intervalMs: Int64 = 250
    /// In percent of one core.
    private static let busy: Int = 60
    private static let light: Int = 30
    private static let reportsBeforeSpread: Int = 2
    private static let reportsBeforeGather: Int = 120

    private struct Loop {
        var percent: Int = 0
        var busyReports: Int = 0
        var lightReports: Int = 0
    }

    private let loops: Mutex<[Loop]>

    package init(count: Int) { loops = Mutex(Array(repeating: Loop(), count: count)) }

    /// For new traffic.
    package var preferred: LoopID {
        loops.withLock { loops in
            LoopID(loops.firstIndex { $0.percent < Self.busy - 10 } ?? Self.leastBusy(of: loops))
        }
    }

    /// - Parameter percent: the thread's CPU time. More threads would not help one that only waits for a core.
    package func report(_ percent: Int, of id: LoopID) -> Move? {
        loops.withLock { loops in
            var own = loops[id.index]
            defer { loops[id.index] = own }
            let lower = loops[..<id.index].firstIndex { $0.percent + percent < Self.light }
            own = Loop(
                percent: percent, busyReports: percent < Self.busy ? 0 : own.busyReports + 1,
                lightReports: lower == nil ? 0 : own.lightReports + 1)
            if own.lightReports >= Self.reportsBeforeGather, let lower {
                own.lightReports = 0
                loops[lower].percent += percent
                return .gather(on: LoopID(lower))
            }
            let target = Self.leastBusy(of: loops)
            guard own.busyReports >= Self.reportsBeforeSpread, target != id.index,
                loops[target].percent < percent / 3
            else { return nil }
            own.busyReports = 0
            // Until the target reports, so that other busy loops choose another.
            loops[target].percent += percent / 2
            return .spread(to: LoopID(target))
        }
    }

    private static func leastBusy(of loops: [Loop]) -> Int {
        loops.indices.min { loops[$0].percent / 5 < loops[$1].percent / 5 } ?? 0
    }
}
