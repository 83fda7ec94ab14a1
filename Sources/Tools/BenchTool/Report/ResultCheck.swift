import CommandSupport
import JSONValues
import Vocabulary

/// Checks the fields of a saved result that the report reads, so that a damaged file is an error and not a wrong
/// page. Fields that older versions did not write are optional, and unknown fields are ignored.
struct ResultCheck {
    typealias Problem = SavedResults.Problem

    /// Leaves room to add up the counts of all generators.
    static let countMax: Int = 1 << 46
    private static let workloads: [String] = ["produce", "consume", "end-to-end", "run", "queue", "znode"]

    private let value: JSON?
    /// What precedes the field's path in an error.
    private let place: String
    private var path = ""

    init(_ value: JSON?, place: String) {
        self.value = if case .null = value { nil } else { value }
        self.place = place
    }

    func check() throws(SavedResults.Problem) {
        switch value?["kind"]?.string {
        case nil: throw Problem("\(place)not a benchmark result, because it has no \"kind\"")
        case "disk":
            throw Problem(
                "\(place)the results of 'bench disk' cannot be plotted",
                remedy: "pass results of produce, consume, end-to-end, run, queue, znode or compare")
        case "compare": try checkComparison()
        default: try checkRun()
        }
    }

    private func checkComparison() throws(Problem) {
        try checkHead()
        let (sides, runs) = (try self["sides"].elements(), try self["runs"].elements())
        try self["sides"].require((1...2).contains(sides.count), "one or two sides")
        let names = sides.map { $0["name"].value?.string?.exact }
        for run in runs {
            try run["side"].require(names.contains(run["side"].value?.string?.exact), "the name of a side")
            try run["round"].number()
            try run["warmup"].require(
                [.bool(true), .bool(false)].contains(run["warmup"].value), "a boolean")
            try run["result"].checkRun()
        }
        for (side, name) in zip(sides, names) {
            let isMeasured = runs.contains {
                $0["side"].value?.string?.exact == name && $0["warmup"].value == .bool(false)
            }
            try side["name"].require(name != nil && isMeasured, "the side of a measured run")
        }
        for metric in try self["metrics"].members() where metric["ratio"].value != nil {
            for name in ["median", "min", "max"] { try metric["ratio"][name].number() }
        }
    }

    private func checkHead() throws(Problem) {
        try self["label"].require(self["label"].value.map { $0.string != nil } ?? true, "text")
        _ = try self["options"].members()
    }

    private func checkRun() throws(Problem) {
        let kind = self["kind"].value?.string ?? ""
        try self["kind"].require(
            Self.workloads.contains(kind), "produce, consume, end-to-end, run, queue or znode")
        try checkHead()
        let isZnode = kind == "znode"
        let unit = isZnode ? "operations" : "records"
        for name in ["seconds", unit, "\(unit)PerSecond"] { try self[name].number() }
        for name in ["mbPerSecond", "failed", "failedRecords", "startedAtMs"] {
            try self[name].number(orNull: true)
        }
        for name in ["errors", "broker", "own", "books", "backlog"] {
            for figure in try self[name].members() { try figure.number(orNull: true) }
        }

        if self["warnings"].value != nil {
            for warning in try self["warnings"].elements() { _ = try warning.text() }
        }
        if self["capacity"].value != nil {
            try self["capacity"]["p99TargetMs"].number(orNull: true)
            for trial in try self["capacity"]["trials"].elements() {
                for name in ["targetRecordsPerSecond", "recordsPerSecond"] { try trial[name].number() }
                try trial["p99"].number(orNull: true)
            }
        }

        // A znode result has its latencies by operation.
        func byOperation(_ field: ResultCheck) throws(Problem) -> [ResultCheck] {
            isZnode ? try field.members() : field.value == nil ? [] : [field]
        }
        for latency in try byOperation(self["latencyMs"]) {
            _ = try latency.members()
            for name in ["count", "mean", "p50", "p90", "p99", "p99.9", "p99.99", "max"] {
                try latency[name].number(orNull: true)
            }
        }
        for distribution in try byOperation(self["latencyDistribution"]) {
            let percentiles = try distribution["percentile"].column()
            try distribution["percentile"].require(percentiles.allSatisfy { $0 < 100 }, "numbers below 100")
            try distribution["ms"].column(count: percentiles.count)
        }

        let series = self["series"]
        if series.value == nil { return }
        let times = try series["seconds"].column()
        try series["seconds"].require(zip([0] + times, times).allSatisfy { $0 < $1 }, "increasing times")
        for name in [unit, "failed"] + (isZnode ? [] : ["bytes"])
            + (series["backlog"].value == nil ? [] : ["backlog"])
        {
            try series[name].column(count: times.count)
        }
        for latency in try byOperation(series["latencyMs"]) {
            for name in ["p50", "p99", "max"] { try latency[name].column(count: times.count, orNull: true) }
        }
    }

    // MARK: - Fields

    subscript(name: String) -> ResultCheck { child(value?[name], path.isEmpty ? name : ".\(name)") }

    private func child(_ value: JSON?, _ step: String) -> ResultCheck {
        var child = ResultCheck(value, place: place)
        child.path = path + step
        return child
    }

    func require(_ condition: Bool, _ expected: String) throws(Problem) {
        if condition { return }
        throw Problem("\(place)\(path) \(value == nil ? "is missing" : "must be \(expected)")")
    }

    @discardableResult
    func number(orNull: Bool = false) throws(Problem) -> Double {
        try require(value.map { ($0.number ?? -1) >= 0 } ?? orNull, "a number of at least 0")
        return value?.number ?? 0
    }

    func count(orNegative: Bool = false) throws(Problem) -> Int {
        let count = Int(value?.integer ?? .max)
        try require(((orNegative ? -Self.countMax : 0)...Self.countMax).contains(count), "a count")
        return count
    }

    func text() throws(Problem) -> String {
        try require(value?.string != nil, "text")
        return value?.string ?? ""
    }

    /// A flat array in which a count follows each value.
    func pairs() throws(Problem) -> [(value: Int, count: Int)] {
        let numbers = value?.items.map { Int($0.integer ?? -1) } ?? []
        let isValid =
            value?.array != nil && numbers.count % 2 == 0
            && numbers.allSatisfy { $0 >= 0 && $0 <= Self.countMax }
        try require(isValid, "pairs of counts")
        return stride(from: 0, to: numbers.count, by: 2).map { (numbers[$0], numbers[$0 + 1]) }
    }

    func elements() throws(Problem) -> [ResultCheck] {
        try require(value?.array != nil, "an array")
        return (value?.array ?? []).enumerated().map { child($1, "[\($0)]") }
    }

    /// None if the field is absent.
    private func members() throws(Problem) -> [ResultCheck] {
        if case .object(let members) = value { return members.map { self[$0.0] } }
        try require(value == nil, "an object")
        return []
    }

    @discardableResult
    private func column(count: Int? = nil, orNull: Bool = false) throws(Problem) -> [Double] {
        let elements = try elements()
        if let count { try require(elements.count == count, "an array of \(count) numbers") }
        for element in elements { try element.number(orNull: orNull) }
        return elements.compactMap { $0.value?.number }
    }
}
