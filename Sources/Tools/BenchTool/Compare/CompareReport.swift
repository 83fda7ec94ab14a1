import BenchLoad
import CommandSupport
import JSONValues

/// The results of `bench compare`, as text and as JSON.
struct CompareReport {
    private struct Row {
        let metric: CompareMetric
        /// By side. Nil where a side lacks the figure, such as CPU time without a process id.
        let summaries: [RoundSummary?]
        let paired: PairedRounds?
    }

    private let sides: [CompareSide]
    private let isZnode: Bool
    /// In the order in which they ran.
    private var runs: [CompareRun] = []

    init(sides: [CompareSide], isZnode: Bool) {
        self.sides = sides
        self.isZnode = isZnode
    }

    /// - Parameter round: one run of every side.
    mutating func add(round: [CompareRun]) { runs += round }

    var measuredRounds: Int { runs.count { !$0.isWarmup } / sides.count }

    /// Nil if every run succeeded, including the warm-up.
    var failures: String? {
        let parts: [String] = sides.indices.compactMap { side in
            let count = runs.count { $0.side == side && $0.hasFailed }
            if count == 0 { return nil }
            return
                "\(count) run\(count == 1 ? "" : "s") on \(sides[side].title) had errors, with \(failed(side)) failed \(unit)"
        }
        return parts.isEmpty ? nil : parts.joined(separator: "; ")
    }

    /// Linux counts a process's CPU time in ticks of 10 ms.
    var warnings: [String] {
        sides.indices.filter { side in
            runs.contains {
                $0.side == side && !$0.isWarmup && $0.number(at: ["broker", "cpuSeconds"]) ?? 1 < 0.1
            }
        }.map {
            "the processes of \(sides[$0].title) used under 0.1 s of CPU in a run, too little to measure; "
                + "check --\(sides[$0].letter)-pid, or use longer runs"
        }
    }

    private var unit: String { isZnode ? "operations" : "records" }

    private func failed(_ side: Int) -> Int { runs.reduce(0) { $0 + ($1.side == side ? $1.failedCount : 0) } }

    private var rows: [Row] {
        (isZnode ? CompareMetric.znode : CompareMetric.kafka).compactMap { metric in
            let summaries = sides.indices.map { side in
                RoundSummary(
                    runs.filter { $0.side == side && !$0.isWarmup }.map { $0.number(at: metric.path) })
            }
            if summaries.allSatisfy({ $0 == nil }) { return nil }
            var paired: PairedRounds?
            if summaries.count == 2, let a = summaries[0], let b = summaries[1] {
                paired = PairedRounds(a: a, b: b, higherIsBetter: metric.higherIsBetter)
            }
            return Row(metric: metric, summaries: summaries, paired: paired)
        }
    }

    private func winner(_ row: Row) -> String? { row.paired?.winner.map { sides[$0 == .a ? 0 : 1].name } }

    // MARK: - Text

    func printText() {
        var header = ["median of \(measuredRounds) round\(measuredRounds == 1 ? "" : "s")"]
        header += sides.flatMap { [$0.name, "spread"] }
        if sides.count == 2 { header += ["\(sides[1].name)/\(sides[0].name)", "range", "better"] }
        var last = ["failed \(unit), total"] + sides.indices.flatMap { ["\(failed($0))", ""] }
        last += Array(repeating: "", count: header.count - last.count)
        printTable([header] + rows.map(cells) + [last])
    }

    private func cells(_ row: Row) -> [String] {
        var cells = [row.metric.title]
        for summary in row.summaries {
            cells.append(
                summary.map { fixed($0.median, $0.median < 10 ? 3 : $0.median < 1000 ? 1 : 0) } ?? "-")
            cells.append(summary?.spread.map { "±\(fixed($0 * 100, 0))%" } ?? "-")
        }
        guard sides.count == 2 else { return cells }
        let ratio = row.paired?.ratio
        cells.append(ratio.map { fixed($0.median, 2) } ?? "-")
        cells.append(ratio.map { "\(fixed($0.minimum, 2)) to \(fixed($0.maximum, 2))" } ?? "-")
        return cells + [winner(row) ?? "-"]
    }

    // MARK: - JSON

    var fields: Described {
        [
            ("rounds", .int(Int64(measuredRounds))), ("sides", .array(sides.indices.map(sideJSON))),
            ("metrics", .object(rows.map { ($0.metric.path.joined(separator: "."), rowJSON($0)) })),
            ("runs", .array(runs.map(runJSON))),
        ]
    }

    private func sideJSON(_ index: Int) -> JSON {
        let side = sides[index]
        return .object([
            ("name", .string(side.name)), ("address", .string(side.address)), ("pids", .ints(side.pids)),
            ("topicConfig", .strings(side.topicConfigs)), ("failed", .int(Int64(failed(index)))),
        ])
    }

    private func rowJSON(_ row: Row) -> JSON {
        var fields: Described = zip(sides, row.summaries).map { ($0.letter, Self.json($1)) }
        if sides.count == 2 {
            fields += [
                ("ratio", Self.json(row.paired?.ratio)), ("better", winner(row).map { .string($0) } ?? .null),
            ]
        }
        return .object(fields)
    }

    private func runJSON(_ run: CompareRun) -> JSON {
        .object([
            ("side", .string(sides[run.side].name)), ("round", .int(Int64(run.round))),
            ("warmup", .bool(run.isWarmup)), ("result", run.json),
        ])
    }

    private static func json(_ summary: RoundSummary?) -> JSON {
        guard let summary else { return .null }
        return .object([
            ("median", .number(summary.median)), ("min", .number(summary.minimum)),
            ("max", .number(summary.maximum)),
            ("rounds", .array(summary.values.map { value in value.map { JSON.number($0) } ?? .null })),
        ])
    }
}
