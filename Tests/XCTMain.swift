import Foundation
import Testing

/// The entry point of the test binary. SwiftPM generates one only from the index store, which costs a
/// quarter of the build time.
///
/// SwiftPM drives a custom entry point as XCTest: for `--filter` and `--skip` it requests a list of tests,
/// and passes the selected names back in one argument. Both steps are translated to Swift Testing here.
/// Linux limits an argument to 128 KiB, about 1,400 names. For a larger selection, or for other options of
/// Swift Testing, run `swift test --enable-swift-testing --disable-xctest`.
@main struct AllTests {
    static func main() async throws {
        let argument = CommandLine.arguments.dropFirst().first
        if argument == "--dump-tests-json" {
            try printXCTestListing()
        } else if let argument, !argument.hasPrefix("-") {
            // Names contain commas, so the argument cannot be split.
            let selection = Data(",\(argument),".utf8)
            var options = __CommandLineArguments_v0()
            options.filter = try testIDs()
                .filter { selection.range(of: Data(",\(xcTestName($0)),".utf8)) != nil }
                .map { "^" + NSRegularExpression.escapedPattern(for: $0) }
            // An empty filter would select every test.
            if options.filter == [] { return print("No test matches the filter.") }
            await Testing.__swiftPMEntryPoint(passing: options) as Never
        } else {
            await Testing.__swiftPMEntryPoint() as Never
        }
    }

    /// XCTest names have the form `suite/test`, also for a test outside any suite.
    private static func xcTestName(_ id: String) -> String { id.contains("/") ? id : id + "/test" }

    private static func printXCTestListing() throws {
        struct Node: Encodable {
            let name: String
            var tests: [Node]?
        }
        let suites = try testIDs().map { id in
            let parts = xcTestName(id).split(separator: "/", maxSplits: 1).map(String.init)
            return Node(name: parts[0], tests: [Node(name: parts[1])])
        }
        let root = Node(name: "All tests", tests: [Node(name: "needletail", tests: suites)])
        print(String(decoding: try JSONEncoder().encode(root), as: UTF8.self))
    }

    /// Swift Testing only lists its tests on standard output, so this runs the binary again.
    private static func testIDs() throws -> [String] {
        let (process, pipe) = (Process(), Pipe())
        process.executableURL = Bundle.main.executableURL
        process.arguments = ["--list-tests"]
        process.standardOutput = pipe
        try process.run()
        let output = pipe.fileHandleForReading.readDataToEndOfFile()
        process.waitUntilExit()
        return String(decoding: output, as: UTF8.self).split(separator: "\n").map(String.init)
    }
}
