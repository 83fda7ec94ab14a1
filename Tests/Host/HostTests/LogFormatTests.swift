import Foundation
import Host
import Logging
import Testing

struct LogFormatTests {
    private func object(_ line: some StringProtocol) throws -> [String: String] {
        try JSONDecoder().decode([String: String].self, from: Data(line.utf8))
    }

    @Test func `a field cannot replace the time, the level or the message`() throws {
        let found = try object(LogFormat.json.line(.warning, "A.", ["level": "x", "message": "\"}\n"]))
        #expect(found["level"] == "WARN" && found["message"] == "A.")
        #expect(found["field.level"] == "x" && found["field.message"] == "\"}\n")
    }

    @Test func `relayed lines are JSON, even those of a crash`() throws {
        let own = try object(
            LogFormat.json.relayed(LogFormat.json.line(.info, "A.", ["k": "\\"]), fromBroker: 2))
        #expect(own["dev.broker"] == "2" && own["k"] == "\\")
        let crash = try object(LogFormat.json.relayed("Fatal error: \"x\"", fromBroker: 2))
        #expect(crash["dev.broker"] == "2" && crash["message"] == "Fatal error: \"x\"")
    }

    @Test func `dropped lines are reported as JSON`() throws {
        let pipe = Pipe()
        let sink = LogSink(descriptor: pipe.fileHandleForWriting.fileDescriptor, format: .json)
        sink.write(.info, String(repeating: "x", count: 2 << 20), [:])
        sink.write(.info, "Next.", [:])
        var text = ""
        while text.count(where: { $0 == "\n" }) < 2 {
            text += String(decoding: pipe.fileHandleForReading.availableData, as: UTF8.self)
        }
        #expect(try text.split(separator: "\n").map(object).compactMap { $0["lines"] } == ["1"])
    }
}
