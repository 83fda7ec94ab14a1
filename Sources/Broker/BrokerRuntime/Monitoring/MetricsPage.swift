import Vocabulary

/// The body of `/metrics`, in Prometheus' text format. Values are in base units, and the unit is in the name.
package struct MetricsPage {
    package enum Kind: String { case counter, gauge, histogram }

    package static let contentType: String = "text/plain; version=0.0.4; charset=utf-8"
    /// More series of one metric would overwhelm a scraper.
    package static let seriesMax: Int = 10_000

    package private(set) var text: String = ""
    /// The manual's table is generated from these.
    package private(set) var metrics: [(name: String, labels: [String], kind: Kind, help: String)] = []

    package init() {}

    package mutating func counter(_ name: String, _ help: String, _ value: some Numeric) {
        add(.counter, name, help, escapedLines: "\(name) \(value)\n")
    }

    package mutating func gauge(_ name: String, _ help: String, _ value: some Numeric) {
        let number = "\(value)"
        add(.gauge, name, help, escapedLines: "\(name) \(number.dropLast(number.hasSuffix(".0") ? 2 : 0))\n")
    }

    package mutating func add(
        _ kind: Kind, _ name: String, _ help: String, by labels: [String],
        _ series: [([String], some Numeric)]
    ) {
        declare(kind, name, help, labels)
        for (values, number) in series { sample(name, labels, values, number) }
    }

    package mutating func add(
        _ kind: Kind, _ name: String, _ help: String, by label: String, _ series: [String: some Numeric]
    ) {
        add(kind, name, help, by: [label], series.sorted { $0.key < $1.key }.map { ([$0.key], $0.value) })
    }

    package mutating func add(_ kind: Kind, _ name: String, _ help: String, escapedLines: String) {
        declare(kind, name, help, [])
        text += escapedLines
    }

    /// - Parameter bounds: in nanoseconds. Each series has one more bucket, for longer times.
    package mutating func histogram(
        _ name: String, _ help: String, by label: String, bounds: [Int64],
        _ series: [(value: String, buckets: [UInt64], nanoseconds: UInt64)]
    ) {
        declare(.histogram, name, help, [label])
        for (value, buckets, nanoseconds) in series {
            invariant(buckets.count == bounds.count + 1, "\(name) has \(buckets.count) buckets")
            var count: UInt64 = 0
            for (bound, inBucket) in zip(bounds.map { "\(Double($0) / 1e9)" } + ["+Inf"], buckets) {
                count += inBucket
                sample(name + "_bucket", [label, "le"], [value, bound], count)
            }
            sample(name + "_sum", [label], [value], Double(nanoseconds) / 1e9)
            sample(name + "_count", [label], [value], count)
        }
    }

    private mutating func declare(_ kind: Kind, _ name: String, _ help: String, _ labels: [String]) {
        metrics.append((name, labels, kind, help))
        text += "# HELP \(name) \(help)\n# TYPE \(name) \(kind.rawValue)\n"
    }

    private mutating func sample(
        _ name: String, _ labels: [String], _ values: [String], _ number: some Numeric
    ) {
        invariant(labels.count == values.count, "\(name) has the labels \(labels)")
        let pairs = zip(labels, values).map { "\($0)=\(Escape.prometheusLabel($1))" }
        text += "\(name){\(pairs.joined(separator: ","))} \(number)\n"
    }
}
