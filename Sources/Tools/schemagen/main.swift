import Foundation
import SchemaGenerator

// Rewrites Sources/Protocol/{Messages,MessageTestSupport}/*.swift from Sources/Protocol/Messages/Schemas/*.schema. Run it from the package's folder:
// swift run schemagen

let messages = URL(fileURLWithPath: CommandLine.arguments.dropFirst().first ?? "Sources/Protocol/Messages")
let schemas = messages.appendingPathComponent("Schemas")

do {
    let files = FileManager.default
    let names = try files.contentsOfDirectory(atPath: schemas.path).filter { $0.hasSuffix(".schema") }
    let texts = try names.map { name in
        (name: name, text: try String(contentsOf: schemas.appendingPathComponent(name), encoding: .utf8))
    }
    let listURL = schemas.appendingPathComponent(Generator.unusedFile)
    let unusedList = files.fileExists(atPath: listURL.path) ? try String(contentsOf: listURL, encoding: .utf8) : ""
    let generated = try Generator.generate(texts, unusedList: unusedList)
    var written = 0
    for module in MessageModule.allCases {
        let directory = module == .messages ? messages : messages.deletingLastPathComponent().appendingPathComponent(module.rawValue)
        let selected = generated.filter { $0.module == module }
        try files.createDirectory(at: directory, withIntermediateDirectories: true)
        // Files of schemas that are gone go too; those written by hand stay.
        let kept = Set(selected.map(\.name))
        for name in try files.contentsOfDirectory(atPath: directory.path) where name.hasSuffix(".swift") {
            let file = directory.appendingPathComponent(name)
            let isGenerated = try String(contentsOf: file, encoding: .utf8).hasPrefix(Generator.mark)
            if isGenerated, !kept.contains(name) { try files.removeItem(at: file) }
        }
        for file in selected {
            let place = directory.appendingPathComponent(file.name)
            if let old = try? String(contentsOf: place, encoding: .utf8), old == file.text { continue }
            try file.text.write(to: place, atomically: true, encoding: .utf8)
            written += 1
        }
    }
    print("\(generated.count) files, \(written) of them changed")
} catch {
    FileHandle.standardError.write(Data("schemagen: \(error)\n".utf8))
    exit(1)
}
