import Foundation
import Testing

/// Fails when a file or function in `docs/architecture.md` is renamed or moved.
struct MapTests {
    private static let root = URL(filePath: #filePath).deletingLastPathComponent()
        .appending(path: "../../..").standardized

    private func read(_ path: Substring) throws -> String {
        try String(contentsOf: Self.root.appending(path: path), encoding: .utf8)
    }

    @Test func `the files and functions on the architecture page exist`() throws {
        let map = try read("docs/architecture.md")
        var definitions: [Substring: Substring] = [:]
        for match in map.matches(of: /\n\[([\w+]+\.swift)\]: \.\.\/(\S+)/) { definitions[match.1] = match.2 }

        // An inline or reference link to a file, and the functions that directly follow it.
        let links = map.matches(of: /\[([\w+]+\.swift)\](?:\(\.\.\/([^)]+)\))?((?:,?\s+`\w+`)*)/)
        var functionCount = 0
        for link in links {
            let target: Substring? = link.2 ?? definitions[link.1]
            let path = try #require(target, "\(link.1) has no link definition")
            let source = try read(path)
            for name in link.3.matches(of: /\w+/) {
                let isDeclared = source.contains("func \(name.0)(") || source.contains("func \(name.0)<")
                #expect(isDeclared, "\(path) has no function \(name.0)")
                functionCount += 1
            }
        }
        #expect(functionCount > 40)
    }
}
