import Metadata
import Vocabulary

/// Moves replicas out of log directories that are too full: within the broker if possible, and otherwise to others.
struct CapacityGoal: Goal {
    let kind: BalanceGoal = .diskCapacity
    private let layout: Layout

    init(_ layout: Layout) { self.layout = layout }

    private var tooFull: [Int] {
        layout.disks.indices.filter {
            layout.disks[$0].isTooFull && layout.nodes[layout.disks[$0].node].isRunning
        }
    }

    func pursue() {
        for disk in tooFull {
            let node = layout.disks[disk].node
            relieve(disk) { layout.disk(for: $0, on: node) }
            let roomMax =
                layout.nodes.indices.filter { layout.nodes[$0].accepts }.map(layout.room(on:)).max() ?? 0
            relieve(disk) { replica in
                size(replica) > roomMax
                    ? nil : layout.bestDisk(for: replica, isUrgent: false) { layout.mayMove(replica, to: $0) }
            }
        }
    }

    private func size(_ replica: Int) -> Int64 { layout.partition(of: replica).bytes }

    private func movable(on disk: Int) -> [Int] {
        layout.nodes[layout.disks[disk].node].replicas.filter {
            layout.replicas[$0].disk == disk && layout.partition(of: $0).isMovable && size($0) > 0
        }
    }

    /// Takes the largest replicas that do not free more than is needed, and then the smallest that does.
    private func relieve(_ disk: Int, to target: (_ replica: Int) -> Int?) {
        func move(_ replica: Int) {
            if let other = target(replica) { layout.move(replica, to: other, for: kind) }
        }
        var tooLarge: [Int] = []
        for replica in movable(on: disk).sorted(by: { size($0) > size($1) }) {
            if size(replica) > -layout.disks[disk].room { tooLarge.append(replica) } else { move(replica) }
        }
        for replica in tooLarge.reversed() where layout.disks[disk].room < 0 { move(replica) }
    }

    var unmet: [UnmetGoal] {
        tooFull.map { disk in
            let cause =
                movable(on: disk).isEmpty
                ? "its partitions are pinned, moving or without a leader"
                : "no directory that may take its replicas has room"
            return UnmetGoal(
                kind,
                "log directory \(layout.disks[disk].path) of broker \(layout.nodes[layout.disks[disk].node].id) "
                    + "stays over \(layout.scope.diskMaxPercent) % full: \(cause)",
                remedy: UnmetGoal.addSpace)
        }
    }
}
