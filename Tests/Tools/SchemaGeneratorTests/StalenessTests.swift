import Foundation
import SchemaGenerator
import Testing

/// The committed sources are what the committed schemas make.
struct StalenessTests {
    private static let messages = URL(fileURLWithPath: #filePath)
        .deletingLastPathComponent().appendingPathComponent("../../../Sources/Protocol/Messages").absoluteURL.standardized

    private static func names(in folder: URL, ending: String) throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: folder.path).filter { $0.hasSuffix(ending) }
            .sorted()
    }

    @Test(arguments: MessageModule.allCases)
    func `generated sources are up to date with the schemas`(module: MessageModule) throws {
        let folder = Self.messages.appendingPathComponent("Schemas")
        let schemas = try Self.names(in: folder, ending: ".schema").map { name in
            (name: name, text: try String(contentsOf: folder.appendingPathComponent(name), encoding: .utf8))
        }
        #expect(schemas.count > 100)
        let unusedList = try String(contentsOf: folder.appendingPathComponent(Generator.unusedFile), encoding: .utf8)
        let generated = try Generator.generate(schemas, unusedList: unusedList).filter { $0.module == module }
        #expect(!generated.isEmpty)
        let directory = Self.messages.deletingLastPathComponent().appendingPathComponent(module.rawValue)
        var stale: [String] = []
        for file in generated {
            let committed = try? String(
                contentsOf: directory.appendingPathComponent(file.name), encoding: .utf8)
            if committed != file.text { stale.append(file.name) }
        }
        let known = Set(generated.map(\.name))
        for name in try Self.names(in: directory, ending: ".swift") where !known.contains(name) {
            let text = try String(contentsOf: directory.appendingPathComponent(name), encoding: .utf8)
            if text.hasPrefix(Generator.mark) { stale.append(name) }
        }
        #expect(stale.isEmpty, "stale, run: swift run schemagen")
    }

    @Test func `an unknown name in the list of unused messages is an error`() {
        let error = #expect(throws: SchemaError.self) { try Generator.generate([], unusedList: "# a\nVot\n") }
        #expect(error?.description == "unused.txt:2: no schema generates Vot.swift")
    }
}
