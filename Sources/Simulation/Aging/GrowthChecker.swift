import SimulatedDisk
import Vocabulary

/// Checks that a cluster's state and its daily work level off under a steady load.
struct GrowthChecker {
    /// With fewer, the middle third still has the first expiries.
    private static let daysMin: Int = 90

    private unowned let cluster: Cluster
    private var days: [[String: Int]] = []
    private var totals: [String: Int] = [:]

    init(cluster: Cluster) { self.cluster = cluster }

    mutating func endDay() {
        let disks: [SimulatedDisk] = cluster.nodes.flatMap(\.disks)
        var day: [String: Int] = [
            "table bytes": cluster.nodes.reduce(0) { $0 + $1.stateBytes },
            "files": disks.reduce(0) { $0 + $1.paths.count },
            "objects": cluster.store?.bucket.keys { _ in true }.count ?? 0,
        ]
        var counts: [String: Int] = ["events": cluster.world.happenings]
        for operation: DiskOperation in [.read, .write, .sync] {
            counts["\(operation)s"] = disks.reduce(0) { $0 + $1.count(operation) }
        }
        for (name, count) in counts { day[name] = count - (totals.updateValue(count, forKey: name) ?? 0) }
        days.append(day)
        cluster.world.note(.world, "DAY", text: "\(days.count): \(day.map { "\($0) \($1)" }.sorted())")
    }

    /// Compares the last third of the days with the one before. What grows steadily has 5/3 as much.
    func check() {
        guard days.count >= Self.daysMin else { return }
        let count: Int = days.count / 3
        for name in days[0].keys.sorted() {
            let values: [Int] = days.map { $0[name] ?? 0 }
            let (earlier, later) = (
                values.dropLast(count).suffix(count).reduce(0, +), values.suffix(count).reduce(0, +)
            )
            // Reads rise by a step when a quiet compacted log first gets an index entry, which each lookup then reads.
            guard later > earlier + earlier / (name == "reads" ? 3 : 6) else { continue }
            cluster.world.fail(
                "state and daily work level off", "\(name): \(earlier / count), then \(later / count)")
        }
    }
}
