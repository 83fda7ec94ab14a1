import JSONValues

/// The result of one side in one round.
struct CompareRun {
    /// An index into the sides.
    let side: Int
    /// From 1. Warm-up rounds are numbered separately.
    let round: Int
    let isWarmup: Bool
    /// Records failed, or the run reported other errors.
    let hasFailed: Bool
    private let result: JSON

    /// Nil if the command printed no result.
    init?(_ child: ChildCommand.Outcome, side: Int, round: Int, isWarmup: Bool) {
        guard let result = JSON(parsing: child.output) else { return nil }
        self.side = side
        self.round = round
        self.isWarmup = isWarmup
        self.result = result
        hasFailed = child.status != 0
    }

    func number(at path: [String]) -> Double? { path.reduce(Optional(result)) { $0?[$1] }?.number }

    /// Records or znode operations.
    var failedCount: Int { Int(number(at: ["failedRecords"]) ?? number(at: ["failed"]) ?? 0) }

    var json: JSON { result }
}
