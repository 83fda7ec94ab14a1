import BenchLoad
import CommandSupport
import JSONValues

/// Each generator saves its raw counts in the field `generator`, and `bench report` adds them up.
extension BenchResult {
    private static var sums: [(String, WritableKeyPath<BenchResult, Int>)] {
        [
            ("batchBytes", \.batchBytes), ("requests", \.requests), ("commits", \.commits),
            ("rebalances", \.rebalances),
            ("warmupRecords", \.warmupRecords), ("recordsInAll", \.recordsInAll),
            ("acknowledgedInAll", \.acknowledgedInAll), ("lingeringRecords", \.lingeringRecords),
        ]
    }

    private static var sampleSums: [(String, WritableKeyPath<BenchTimeline.Counts, Int>)] {
        [
            ("records", \.records), ("bytes", \.bytes), ("failed", \.failed),
            ("acknowledged", \.acknowledged),
            ("consumed", \.consumed), ("backlog", \.backlog),
        ]
    }

    var savedForMerge: JSON {
        func save(_ histograms: [LatencyHistogram]) -> JSON {
            .array(
                histograms.map {
                    ["sum": .number($0.sum), "buckets": .array($0.buckets.flatMap { [.of($0), .of($1)] })]
                })
        }
        let intervals: [JSON] = samples.map { sample in
            JSON.object(Self.sampleSums.map { ($0, .of(sample.counts[keyPath: $1])) })
                .adding(["seconds": .number(sample.seconds), "histograms": save(sample.latencies)])
        }
        let head: JSON = [
            "index": .of(share.index), "count": .of(share.count), "startAtMs": .of(share.startMs),
            "bottleneck": .of(bottleneck),
            "errors": .object(errors.sorted { $0.key < $1.key }.map { ($0, .of($1)) }),
            "histograms": save(latencies),
            "intervals": .array(intervals), "books": books?.saved ?? .null,
        ]
        return head.adding(.object(Self.sums.map { ($0, .of(self[keyPath: $1])) }))
    }

    /// - Parameter json: a generator's result that has passed `ResultCheck.check`.
    init(ofGenerator json: JSON) throws {
        let root = ResultCheck(json, place: "")
        let saved = root["generator"]
        let share = GeneratorShare(
            index: try saved["index"].count(), count: try saved["count"].count(),
            startMs: Int64(try saved["startAtMs"].count()))
        try saved["count"].require(
            share.index < share.count && share.count <= GeneratorShare.countMax, "the number of generators")
        self.init(
            kind: try root["kind"].text(), latencyKind: try root["latencyMs"]["of"].text(), share: share)
        (label, options, startedAtMs) = (
            json["label"]?.string, json["options"]?.members ?? [], Int64(try root["startedAtMs"].count())
        )
        (isInterrupted, isAcknowledged) = (
            json["interrupted"] == .bool(true), json["acknowledged"] != .bool(false)
        )
        (targetRate, busyFraction) = (
            json["targetRecordsPerSecond"]?.number, json["own"]?["busyFraction"]?.number ?? 0
        )
        (own, broker) = (json["own"].map(Self.process), json["broker"].map(Self.process))
        bottleneck = json["generator"]?["bottleneck"]?.string.map { "generator \(share.index): \($0)" }
        for (name, _) in json["generator"]?["errors"]?.members ?? [] {
            errors[name] = try saved["errors"][name].count()
        }
        for (name, field) in Self.sums { self[keyPath: field] = try saved[name].count() }
        (latencies, books) = (
            try Self.histograms(saved["histograms"], .permille), try RecordBooks(saved: saved["books"])
        )
        for interval in try saved["intervals"].elements() {
            var change = BenchTimeline.Counts.zero
            for (name, field) in Self.sampleSums {
                change[keyPath: field] = try interval[name].count(orNegative: name == "backlog")
            }
            let end = try interval["seconds"].number()
            try interval["seconds"].require(end > seconds && end < 1e8, "a later time")
            samples.append(
                BenchTimeline.Sample(
                    seconds: end, counts: change,
                    latencies: try Self.histograms(interval["histograms"], .percent)))
            counts.add(change)
            seconds = end
        }
        try saved["intervals"].require(!samples.isEmpty, "at least one interval")
    }

    private static func histograms(_ field: ResultCheck, _ precision: LatencyHistogram.Precision) throws
        -> [LatencyHistogram]
    {
        let elements = try field.elements()
        try field.require(
            elements.count == BenchMeter.Latency.allCases.count, "one histogram for each latency")
        return try elements.map {
            LatencyHistogram(precision, buckets: try $0["buckets"].pairs(), sum: try $0["sum"].number())
        }
    }

    private static func process(_ json: JSON) -> ProcessSample {
        func bytes(_ name: String) -> Int { Int(min(1e8, json[name]?.number ?? 0) * 1e6) }
        return ProcessSample(
            cpuSeconds: json["cpuSeconds"]?.number ?? 0, residentBytes: bytes("residentMB"),
            residentBytesMax: bytes("residentMaxMB"))
    }

    /// - Parameter parts: the results with one start time; at least one.
    init(merging parts: [BenchResult]) throws {
        let parts = parts.sorted { $0.seconds > $1.seconds }
        self = parts[0]
        try requireOneRun(parts)
        for part in parts.dropFirst() {
            for (_, field) in Self.sums { self[keyPath: field] += part[keyPath: field] }
            for kind in latencies.indices { latencies[kind].add(part.latencies[kind]) }
            counts.add(part.counts)
            samples.add(part.samples)
            errors.merge(part.errors, uniquingKeysWith: +)
            if let other = part.books { books?.add(other) }
            targetRate = targetRate.map { $0 + (part.targetRate ?? 0) }
            (isInterrupted, bottleneck) = (isInterrupted || part.isInterrupted, bottleneck ?? part.bottleneck)
            busyFraction = max(busyFraction, part.busyFraction)
        }
        (own, broker) = (
            ProcessSample(sumOf: parts.compactMap(\.own)), ProcessSample(sumOf: parts.compactMap(\.broker))
        )
        books?.balance()
        options.append(("generators", .of(share.count)))
        share = GeneratorShare()
    }

    private func requireOneRun(_ parts: [BenchResult]) throws {
        for part in parts {
            // Each machine may reach the cluster in its own way.
            let option = options.first {
                !["bootstrap", "securityProtocol"].contains($0) && JSON.object(part.options)[$0] != $1
            }
            guard
                let name = part.kind != kind
                    ? "command" : part.share.count != share.count ? "--generators" : option?.0
            else { continue }
            throw Failure.failed(
                "generators \(share.index) and \(part.share.index) differ in \(name); give all the same workload"
            )
        }
        let byIndex = Dictionary(grouping: parts, by: \.share.index)
        guard let index = (0..<share.count).first(where: { byIndex[$0]?.count != 1 }) else { return }
        throw Failure.failed(
            "the result of generator \(index) is \(byIndex[index] == nil ? "missing" : "repeated"); "
                + "pass one for each of the \(share.count) generators, all with the same --start-at")
    }
}
