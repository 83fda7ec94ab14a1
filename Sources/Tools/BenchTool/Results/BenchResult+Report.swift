import ArgumentParser
import BenchLoad
import ClientRuntime
import CommandSupport
import JSONValues

/// A table for people, and JSON for programs.
extension BenchResult {
    /// - Throws: `ExitCode` after everything was printed and saved, if the run failed or was interrupted.
    func report(_ reporting: BenchReporting, ombPath: String? = nil) throws {
        var result = self
        result.label = reporting.label
        show(withTable: reporting.json != "-" && ombPath != "-")
        let saved = Result { if let ombPath { try BenchReporting.write(OMBResult(self).json, to: ombPath) } }
        try reporting.save(result.json, hasFailed: hasFailed || isInterrupted)
        try saved.get()
        if isInterrupted { throw ExitCode(130) }
        if hasFailed { throw ExitCode.failure }
    }

    func show(withTable: Bool) {
        if withTable {
            if let capacity { printTable(capacity.table + [["", "", "", "", "", ""]]) }
            printTable(table)
        }
        for (error, count) in allErrors { complain("error: \(error) (count: \(count))") }
        for warning in warnings { complain("warning: \(warning)") }
    }

    private var megabytesPerSecond: Double { Double(counts.bytes) / seconds / 1e6 }
    private var ownCPU: Double { own?.cpuSeconds ?? 0 }
    private var hasSubscriptions: Bool { books?.subscriptionCount ?? 0 > 0 }
    private var acknowledgementLatency: LatencyHistogram {
        latencies[BenchMeter.Latency.acknowledgement.rawValue]
    }

    private func perGigabyte(_ cpu: Double) -> Double { cpu / (Double(counts.bytes) / 1e9) }
    private func perMillion(_ cpu: Double) -> Double { cpu / (Double(counts.records) / 1e6) }

    private var table: [[String]] {
        var rows: [[String]] =
            capacity.map { [["capacity", $0.rate.map { fixed($0, 0) } ?? "-", "records/s"]] } ?? []
        rows += [
            ["records", "\(counts.records)", isAcknowledged ? "" : "sent, unacknowledged"],
            ["time", fixed(seconds, 2), "s"],
            ["throughput", fixed(recordsPerSecond, 0), "records/s"],
            ["", fixed(megabytesPerSecond, 1), "MB/s"],
            ["requests", "\(requests)", ""], ["failed", "\(failedRecords)", "records"],
        ]
        rows += latency.rows(of: latencyKind)
        if kind == "run", hasSubscriptions {
            rows += acknowledgementLatency.rows(of: "acknowledgement")
            rows.append(["consumed", fixed(Double(counts.consumed) / seconds, 0), "records/s"])
        }
        if let backlog {
            rows += [
                ["backlog", "\(backlog.records)", "records"],
                ["", fixed(backlog.buildSeconds, 2), "s to build"],
                ["", fixed(backlog.drainSeconds ?? .nan, 2), "s to drain"],
            ]
        }
        rows += (books?.figures ?? []).enumerated().map {
            [$0 == 0 ? "whole run" : "", "\($1.count)", $1.name]
        }
        if let broker, case let cpu = broker.cpuSeconds {
            rows += [
                ["broker CPU", fixed(cpu, 2), "s"], ["", fixed(cpu / seconds * 100, 0), "% of a core"],
                ["", fixed(perGigabyte(cpu), 3), "s/GB"],
                ["", fixed(perMillion(cpu), 3), "s/million records"],
                ["broker memory", fixed(Double(broker.residentBytes) / 1e6, 1), "MB"],
                ["", fixed(Double(broker.residentBytesMax) / 1e6, 1), "MB peak"],
            ]
        }
        return rows + [["client CPU", fixed(perGigabyte(ownCPU), 3), "s/GB"]]
    }

    private func usage(_ process: ProcessSample?) -> JSON {
        let cpu = process?.cpuSeconds ?? 0
        return [
            "cpuSeconds": .number(cpu), "cpuSecondsPerGB": .number(perGigabyte(cpu)),
            "cpuSecondsPerMillionRecords": .number(perMillion(cpu)),
            "residentMB": .number(Double(process?.residentBytes ?? 0) / 1e6),
            "residentMaxMB": .number(Double(process?.residentBytesMax ?? 0) / 1e6),
        ]
    }

    private var series: JSON {
        var failed = samples.map(\.counts.failed)
        failed[failed.count - 1] += books?.missingCount ?? 0
        let series: JSON = [
            "seconds": samples.secondsJSON, "records": samples.countsJSON(\.records),
            "bytes": samples.countsJSON(\.bytes),
            "failed": .array(failed.map { .of($0) }),
            "latencyMs": samples.latencyJSON(kind: mainLatency.rawValue),
        ]
        return books?.deliveries == nil ? series : series.adding(["backlog": samples.backlogJSON])
    }

    var json: JSON {
        let always: JSON = [
            "kind": .string(kind), "label": .of(label), "options": .object(options),
            "seconds": .number(seconds),
            "records": .of(counts.records), "acknowledged": .bool(isAcknowledged), "bytes": .of(counts.bytes),
            "batchBytes": .of(batchBytes), "requests": .of(requests),
            "recordsPerSecond": .number(recordsPerSecond),
            "mbPerSecond": .number(megabytesPerSecond),
            kind == "consume" ? "recordsReadInAll" : "recordsInAll": .of(recordsInAll),
            "failedRecords": .of(failedRecords), "errors": .object(allErrors.map { ($0, .of($1)) }),
            "latencyMs": latency.summary(of: latencyKind),
            "own": usage(own).adding(["busyFraction": .number(busyFraction)]),
            "startedAtMs": .int(startedAtMs), "interrupted": .bool(isInterrupted),
            "latencyDistribution": latency.distribution,
            "series": series, "warmupRecords": .of(warmupRecords),
            "clientBottleneck": .bool(bottleneck != nil),
            "warnings": .strings(warnings),
        ]
        var fields: Described = always.members
        if hasSubscriptions {
            fields += [
                ("recordsAcknowledged", .of(acknowledgedInAll)),
                ("consumedPerSecond", .number(Double(counts.consumed) / seconds)),
                ("acknowledgementLatencyMs", acknowledgementLatency.summary(of: "acknowledgement")),
            ]
        }
        if kind == "run" { fields.append(("rebalances", .of(rebalances))) }
        // Automatic commits are not counted.
        if commits > 0 { fields.append(("commits", .of(commits))) }
        if throttledRequests > 0 { fields.append(("throttledRequests", .of(throttledRequests))) }
        if let targetRate { fields.append(("targetRecordsPerSecond", .number(targetRate))) }
        if let books { fields.append(("books", .object(books.figures.map { ($0, .of($1)) }))) }
        if let broker { fields.append(("broker", usage(broker))) }
        if let backlog { fields.append(("backlog", backlog.json)) }
        if let capacity { fields.append(("capacity", capacity.json)) }
        if share.isPartial { fields.append(("generator", savedForMerge)) }
        return .object(fields)
    }
}
