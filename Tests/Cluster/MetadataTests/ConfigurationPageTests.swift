import Assembly
import Configuration
import Foundation
import Metadata
import Testing

struct ConfigurationPageTests {
    private let root = URL(fileURLWithPath: #filePath).resolvingSymlinksInPath()
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
        .deletingLastPathComponent()

    @Test func `the generated sections are current`() throws {
        let file = root.appendingPathComponent("docs/reference/configuration.md")
        var page = try String(contentsOf: file, encoding: .utf8)
        var stale: [String] = []
        for (name, text) in ConfigurationPage.sections {
            let start = try #require(page.range(of: "<!-- generated: \(name) -->\n")).upperBound
            let end = try #require(page.range(of: "<!-- end generated -->", range: start..<page.endIndex))
            if page[start..<end.lowerBound] != "\(text)\n" { stale.append(name) }
            page.replaceSubrange(start..<end.lowerBound, with: "\(text)\n")
        }
        if ProcessInfo.processInfo.environment["UPDATE_DOCS"] == "1" {
            try page.write(to: file, atomically: true, encoding: .utf8)
        } else {
            #expect(stale.isEmpty, "configuration.md is stale. Run this test with UPDATE_DOCS=1.")
        }
    }

    @Test func `every broker property with an effect has a row`() {
        let missing = Set(ConfigurationPage.effective(in: .broker).map(\.name)).subtracting(rows("broker-"))
        #expect(missing.isEmpty)
    }

    @Test func `the tables hold exactly the properties that the broker reads`() throws {
        let read = try namesInUse()
        let undocumented = read.subtracting(rows())
        #expect(undocumented.isEmpty, "The broker reads these. Define them with the effect .now or .atStart.")
        let unread = rows().subtracting(read)
        #expect(unread.isEmpty, "Nothing reads these. Define them with the effect .later.")
    }

    @Test func `a dynamic value is either read at run time or reported as ignored`() throws {
        let read = try namesInUse(excluding: [
            "Server/Settings/", "Server/Environment/", "Server/Check/", "CheckConfigs",
        ])
        let ignored = IgnoredConfigs(.all, listeners: ["A"], tlsListeners: ["A"])
        let catalogue = ConfigCatalogue.broker
        let unreported = catalogue.names.filter { !read.contains($0) }.flatMap {
            [$0, "listener.name.a.\($0)"]
        }
        .filter { catalogue.reach(of: $0) != .readOnly && !ignored.ignoresDynamicValue(of: $0) }
        #expect(unreported == [], "Only the start reads these. Define them with the effect .atStart.")
    }

    /// The first column of the sections whose names start with `prefix`.
    private func rows(_ prefix: String = "") -> Set<String> {
        let sections = ConfigurationPage.sections.filter { $0.name.hasPrefix(prefix) }
        let lines = sections.flatMap { $0.text.components(separatedBy: "\n") }
        return Set(lines.filter { $0.hasPrefix("| `") }.map { $0.components(separatedBy: "`")[1] })
    }

    /// Property names that the broker's sources look up or spell out, and those that it derives from them.
    private func namesInUse(excluding paths: [String] = []) throws -> Set<String> {
        let catalogues: [ConfigCatalogue] = [.broker, .topic, .group]
        let known = Set(catalogues.flatMap(\.names))
        // The `start` command opens this file before it reads the other settings.
        var names: Set<String> = ["audit.log.file"]
        let sources = try brokerSources(excluding: paths)
        var declared: [String: String] = [:]
        for source in sources {
            guard let list = try matches(#"package enum (\w+Properties)\b"#, in: source).first?[0] else {
                continue
            }
            for match in try matches(#"let (\w+): Setting<[^"]*"([^"]+)""#, in: source) {
                declared["\(list).\(match[0])"] = match[1]
            }
        }
        let unlisted = Set(declared.values).subtracting(
            (catalogues + [.clientMetrics]).flatMap(\.definitions.keys))
        #expect(unlisted.isEmpty, "Add these to the `all` of their file.")
        for source in sources where !source.contains("let all: [ConfigDefinition]") {
            let settings = try matches(#"\b(\w+Properties\.\w+)"#, in: source).compactMap { declared[$0[0]] }
            names.formUnion(known.intersection(settings + source.components(separatedBy: "\"")))
        }
        // `GroupConfig` and `ShareConfig` name these only to hold them back during an upgrade.
        names.subtract(["consumer", "share", "streams"].map { "\($0).assignor.offload.enable" })
        names.remove("share.assignment.interval.ms")
        // These are read only to refuse them.
        names.subtract(["file", "private.key.file"].map { "sasl.oauthbearer.assertion.\($0)" })
        for name in names {
            for catalogue in catalogues { names.formUnion(catalogue[name]?.synonyms.map(\.name) ?? []) }
        }
        // Built at run time by `ConfigLimit`.
        for kind in ["consumer", "share", "streams"] {
            for name in names where name.hasPrefix("\(kind).") {
                names.formUnion(
                    known.intersection(
                        ["min", "max"].map { "group.\(kind).\($0)\(name.dropFirst(kind.count))" }))
            }
        }
        return names
    }

    /// The capture groups of each match.
    private func matches(_ pattern: String, in source: String) throws -> [[String]] {
        let text = NSString(string: source)
        let all = NSRange(location: 0, length: text.length)
        return try NSRegularExpression(pattern: pattern).matches(in: source, range: all).map { match in
            (1..<match.numberOfRanges).map { text.substring(with: match.range(at: $0)) }
        }
    }

    private func brokerSources(excluding paths: [String]) throws -> [String] {
        try ["Cluster", "Broker", "Features", "Host", "Server"].flatMap { layer in
            let directory = root.appendingPathComponent("Sources/\(layer)")
            return try FileManager.default.subpathsOfDirectory(atPath: directory.path)
                .filter { file in file.hasSuffix(".swift") && !paths.contains { file.contains($0) } }
                .map { try String(contentsOf: directory.appendingPathComponent($0), encoding: .utf8) }
        }
    }
}
