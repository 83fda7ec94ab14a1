/// The space in one log directory during planning.
struct DiskUsage {
    /// Moves fill a directory to this much less than the percentage at which replicas leave it.
    private static let marginPercent: Int = 5
    private static let unlimited: Int64 = 1 << 60

    let node: Int
    let path: String
    let isCordoned: Bool
    private let highMark: Int64
    private let lowMark: Int64
    /// After all moves.
    private(set) var used: Int64 = 0
    /// If all copies arrive before any replica leaves, since moves end in any order.
    private var peak: Int64

    init(_ directory: ClusterModel.Directory, on node: Int, maxPercent: Int) {
        (self.node, path, isCordoned) = (node, directory.path, directory.isCordoned)
        peak = directory.storedBytes
        let capacity = min(directory.capacity ?? .max, Self.unlimited)
        let percent = max(0, capacity - min(directory.reserve, capacity / 2)) / 100
        (highMark, lowMark) = (percent * Int64(maxPercent), percent * Int64(maxPercent - Self.marginPercent))
    }

    var isTooFull: Bool { used > highMark }
    /// Negative above the level that moves may fill it to.
    var room: Int64 { lowMark - used }

    /// The limit binds even a repair: two copies that take writes are better than three that take none.
    func canHold(_ bytes: Int64) -> Bool { bytes == 0 || peak + bytes <= highMark }

    /// For a copy in progress. The part that has arrived counts twice, since the reports do not tell it apart.
    mutating func expect(_ bytes: Int64) { peak += bytes }

    mutating func beginPlanning() { peak = max(peak, used) }

    mutating func add(_ bytes: Int64, isCopy: Bool) {
        used += bytes
        if isCopy { peak += bytes }
    }
}
