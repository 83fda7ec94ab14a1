import Assembly
import Foundation
import Messages
import Metadata
import Requests
import Testing
import Vocabulary

@testable import BrokerCore
@testable import BrokerRuntime
@testable import Host
@testable import Partitions
@testable import Server

/// Compares the manual's API and metric tables with the code. `UPDATE_DOCS=1` rewrites them.
struct ReferenceTableTests {
    @Test func `the API table lists the advertised versions`() throws {
        var rows = ["| API | key | versions |", "| --- | --- | --- |"]
        for served in features.servedAPIs {
            let (api, range) = (try #require(ApiKey(rawValue: served.key)), served.versions)
            let versions =
                range.count == 1 ? "\(range.lowerBound)" : "\(range.lowerBound)–\(range.upperBound)"
            rows.append("| \(api.name) | \(api.rawValue) | \(versions) |")
        }
        try expectTable("apis", in: "reference/compatibility.md", toBe: rows)
    }

    @Test func `the metric table lists every exported metric`() throws {
        var rows = ["| metric and labels | type | description |", "| --- | --- | --- |"]
        for (name, labels, kind, help) in Scrape().page(of: features).metrics.sorted(by: { $0.name < $1.name }
        ) {
            let suffix = labels.isEmpty ? "" : "{\(labels.joined(separator: ","))}"
            rows.append("| `\(name)\(suffix)` | \(kind) | \(help) |")
        }
        try expectTable("metrics", in: "reference/metrics.md", toBe: rows)
    }

    @Test func `alerts and example queries name exported metrics`() throws {
        let exported = Set(
            Scrape().page(of: features).metrics.flatMap { metric in
                (metric.kind == .histogram ? ["_bucket", "_sum", "_count"] : [""]).map {
                    Substring(metric.name + $0)
                }
            })
        let page = try String(contentsOf: url(of: "reference/metrics.md"), encoding: .utf8)
        let tables = page.components(separatedBy: "\n\n").filter { $0.contains("PromQL |") }
        try #require(!tables.isEmpty)
        for row in tables.flatMap({ $0.split(separator: "\n").dropFirst(2) }) {
            let words = row.split(separator: "|")[1].matches(of: /\w+_\w+\(?/).map(\.output)
            let names = words.filter { !$0.hasSuffix("(") }
            #expect(!names.isEmpty && exported.isSuperset(of: names), "\(row)")
        }
    }

    private let features = Features(
        Broker(
            config: BrokerConfig(.all), clusterID: "c", disks: [], topology: Topology(image: ClusterImage())))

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
