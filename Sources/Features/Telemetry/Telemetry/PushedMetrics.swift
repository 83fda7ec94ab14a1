package import Messages
import ProtobufSchemas
import Records
import Vocabulary

package enum PushError: Error { case malformed, tooLarge }

/// The series of one push, decoded from OpenTelemetry's `MetricsData` (opentelemetry/proto/metrics/v1).
package struct PushedMetrics: Sendable {
    private typealias Attributes = [(key: String, value: String)]

    /// The fields of `Metric` that hold its data points.
    private enum Kind: Int {
        case gauge = 5
        case sum = 7
        case histogram = 9
        case exponentialHistogram, summary
    }

    private static let seriesMax: Int = 1000
    private static let pointsMax: Int = 10_000

    package private(set) var series: [Series] = []
    package private(set) var dropped: [DropReason: Int] = [:]
    private let requested: RequestedMetrics
    private var keys: Set<Series.Key> = []
    private var partitionSeries: [Series] = []
    private var pointCount: Int = 0

    /// - Parameter bytesMax: after decompression.
    package init(_ push: PushTelemetryRequest, requested: RequestedMetrics, bytesMax: Int) throws(PushError) {
        self.requested = requested
        if push.metrics.isEmpty { return }
        guard let codec = push.codec else { throw .malformed }
        let scratch = CodecScratch()
        defer { withExtendedLifetime(scratch) {} }
        do {
            try push.metrics.withUnsafeBytes { input in
                let bytes = try scratch.decompress(input, codec, limit: bytesMax)
                let data = ProtobufField(number: 0, type: .delimited, bytes: bytes)
                try data.forEachField(1) { try add(resourceMetrics: $0) }
            }
        } catch {
            throw error as? RecordError == .tooLarge(limit: bytesMax) ? .tooLarge : .malformed
        }
        // A consumer of many partitions keeps its totals and latencies.
        series += partitionSeries
        partitionSeries = []
        if series.count > Self.seriesMax {
            dropped[.clientLimit, default: 0] += series.count - Self.seriesMax
            series = Array(series.prefix(Self.seriesMax))
        }
    }

    /// The highest of the request latencies that the client reports, or 0.
    package var latencyMs: (average: Double, max: Double) {
        func highest(_ statistic: String) -> Double {
            let suffixes = ["_request_latency_" + statistic, "_fetch_latency_" + statistic]
            return series.filter { $0.value.isFinite && suffixes.contains(where: $0.key.name.hasSuffix) }
                .reduce(0) { max($0, min($1.value, Double(Int32.max))) }
        }
        return (highest("avg"), highest("max"))
    }

    private mutating func add(resourceMetrics message: ProtobufField) throws {
        var attributes: Attributes = []
        try message.forEachField(1) { resource in
            try resource.forEachField(1) { try Self.append($0, to: &attributes) }
        }
        try message.forEachField(2) { scope in
            try scope.forEachField(2) { try add(metric: $0, attributes) }
        }
    }

    private mutating func add(metric: ProtobufField, _ attributes: Attributes) throws {
        var name = ""
        var data: ProtobufField?
        try metric.forEachField { field in
            if field.number == 1 { name = field.text }
            if Kind(rawValue: field.number) != nil { data = field }
        }
        guard let data, !requested.filtersOnBroker || requested.includes(name) else { return }
        var (isSupported, isCounter) = (data.number == Kind.gauge.rawValue, false)
        if data.number == Kind.sum.rawValue {
            // Clients are asked for cumulative sums, since a scraper would miss deltas.
            let cumulative: UInt64 = 2
            try data.forEachField(2) { temporality in isSupported = temporality.bits == cumulative }
            try data.forEachField(3) { isMonotonic in isCounter = isMonotonic.bits != 0 }
        }
        var reason: DropReason? = isSupported ? nil : .unsupported
        if name.isEmpty || name.utf8.count > Series.nameBytesMax { reason = .invalid }
        if !requested.includes(name) { reason = .unrequested }
        let exported = Series.name(of: name, isCounter: isCounter)
        try data.forEachField(1) { point in
            if let reason = try reason ?? add(point: point, named: exported, attributes) {
                dropped[reason, default: 0] += 1
            }
        }
    }

    private mutating func add(point: ProtobufField, named name: String, _ common: Attributes) throws
        -> DropReason?
    {
        // Invalid points count too, which limits the work for a push.
        pointCount += 1
        guard pointCount <= Self.pointsMax else { return .clientLimit }
        var attributes = common
        var value: Double?
        try point.forEachField { field in
            switch (field.number, field.type) {
            case (4, .fixed64): value = Double(bitPattern: field.bits)
            case (6, .fixed64): value = Double(Int64(bitPattern: field.bits))
            case (7, _): try Self.append(field, to: &attributes)
            default: break
            }
        }
        guard let value, let labels = Series.labels(attributes) else { return .invalid }
        let key = Series.Key(name: name, labels: labels)
        guard keys.insert(key).inserted else { return .duplicate }
        if attributes.contains(where: { $0.key == "partition" }) {
            partitionSeries.append(Series(key: key, value: value))
        } else {
            series.append(Series(key: key, value: value))
        }
        return nil
    }

    /// Stops one above the limit, which is enough to reject the point.
    private static func append(_ keyValue: ProtobufField, to attributes: inout Attributes) throws {
        guard attributes.count <= Series.labelsMax else { return }
        var (key, value) = ("", "")
        try keyValue.forEachField(1) { key = $0.text }
        try keyValue.forEachField(2) { anyValue in
            try anyValue.forEachField { field in
                switch (field.number, field.type) {
                case (1, .delimited): value = field.text
                case (2, .varint): value = "\(field.bits != 0)"
                case (3, .varint): value = "\(Int64(bitPattern: field.bits))"
                case (4, .fixed64): value = "\(Double(bitPattern: field.bits))"
                default: break
                }
            }
        }
        attributes.append((key, value))
    }
}
