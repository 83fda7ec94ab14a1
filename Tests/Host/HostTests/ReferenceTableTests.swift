import Assembly
import Foundation
import Messages
import Metadata
import Requests
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Host
@testable import Partitions

/// Compares the manual's API and metric tables with the code. `UPDATE_DOCS=1` rewrites them.
struct ReferenceTableTests {
    @Test func `the API table lists the advertised versions`() throws {
        var rows = ["| API | key | versions |", "| --- | --- | --- |"]
        for served in APITable.served {
            let (api, range) = (try #require(ApiKey(rawValue: served.key)), served.versions)
            let versions =
                range.count == 1 ? "\(range.lowerBound)" : "\(range.lowerBound)–\(range.upperBound)"
            rows.append("| \(api.name) | \(api.rawValue) | \(versions) |")
        }
        try expectTable("apis", in: "compatibility.md", toBe: rows)
    }

    @Test func `the metric table lists every exported metric`() throws {
        var rows = ["| metric and labels | type | description |", "| --- | --- | --- |"]
        for family in scrape().components(separatedBy: "# HELP ").dropFirst().sorted() {
            let lines = family.split(separator: "\n")
            try #require(lines.count > 2, "Add a sample to scrape(), so that the labels are known: \(family)")
            let help = lines[0].split(separator: " ", maxSplits: 1)
            let type = try #require(lines[1].split(separator: " ").last)
            // A histogram's last sample is its count, which has no `le` label.
            let labels = lines[lines.count - 1].matches(of: /(\w+)="/).map { String($0.1) }
            let suffix = labels.isEmpty ? "" : "{\(labels.joined(separator: ","))}"
            rows.append("| `\(help[0])\(suffix)` | \(type) | \(help[1]) |")
        }
        try expectTable("metrics", in: "monitoring.md", toBe: rows)
    }

    @Test func `alerts and example queries name exported metrics`() throws {
        let exported = Set(scrape().split(separator: "\n").map { $0.prefix { $0 != " " && $0 != "{" } })
        let page = try String(contentsOf: url(of: "monitoring.md"), encoding: .utf8)
        let tables = page.components(separatedBy: "\n\n").filter { $0.contains("PromQL |") }
        try #require(!tables.isEmpty)
        for row in tables.flatMap({ $0.split(separator: "\n").dropFirst(2) }) {
            let words = row.split(separator: "|")[1].matches(of: /\w+_\w+\(?/).map(\.output)
            let names = words.filter { !$0.hasSuffix("(") }
            #expect(!names.isEmpty && exported.isSuperset(of: names), "\(row)")
        }
    }

    /// The text of `/metrics`, with a sample of every labelled metric.
    private func scrape() -> String {
        let metrics = Metrics()
        _ = metrics.schemas.addViolations(1, in: "t", at: Instant(nanoseconds: 0))
        var counters = LoopCounters()
        counters.request(ApiKey.produce.rawValue, nanoseconds: 1)
        var errors = ErrorCounts()
        errors.add(.notLeaderOrFollower)
        counters.add(errors, of: ApiKey.produce.rawValue)
        metrics.publish(counters, of: LoopID(0))
        metrics.publish(
            groupLags: [GroupLag(group: "g", topic: "t", partition: 0, committed: 0)], of: LoopID(0))
        metrics.shares.publish([QueueGauges(group: "g", topic: "t")], ofLoop: 0)
        var process = ProcessNumbers()
        process.faults = [NodeFault(node: 1, cause: .disk, detail: "")]
        var quorum = QuorumGauges()
        quorum.voters = [.init(id: BrokerID(1), lagRecords: 0, lagNanoseconds: 0, sinceContactNanoseconds: 0)]
        metrics.publish(quorum)
        process.disks = [.init(name: "d", isOnline: true, availableBytes: 0, journalSyncs: .init())]
        process.topicTraffic = [TrafficSeries(label: "t", totals: .init())]
        process.clientTraffic = [TrafficSeries(label: "c", totals: .init())]
        process.transport.tls["SSL"] = ListenerTLS.Numbers(expiresAtMs: 1)
        process.transport.rates = ConnectionRates.Numbers(
            pausedMsByListener: ["SSL": 1], rejectedByAddress: ["a": 1])
        process.throttled = [(QuotaGroup(key: .producerByteRate, user: nil, clientID: nil), 1)]
        let partition = PartitionNumbers(
            id: TopicPartition(topic: "t", partition: 0), start: 0, end: 0, logBytes: 0)
        return PrometheusText.render(metrics, process: process, partitions: [partition])
    }

    private func url(of page: String) -> URL {
        URL(filePath: #filePath).deletingLastPathComponent().appending(path: "../../../docs/\(page)")
            .standardized
    }

    private func expectTable(_ name: String, in page: String, toBe rows: [String]) throws {
        var lines = try String(contentsOf: url(of: page), encoding: .utf8).components(separatedBy: "\n")
        let start = try #require(lines.firstIndex(of: "<!-- generated: \(name) -->")) + 1
        let end = try #require(lines[start...].firstIndex(of: "<!-- end generated -->"))
        if ProcessInfo.processInfo.environment["UPDATE_DOCS"] == "1" {
            lines.replaceSubrange(start..<end, with: rows)
            try lines.joined(separator: "\n").write(to: url(of: page), atomically: true, encoding: .utf8)
        } else {
            let changes = Array(rows.difference(from: lines[start..<end]))
            #expect(changes.isEmpty, "docs/\(page) is stale. Run this test with UPDATE_DOCS=1.")
        }
    }
}
