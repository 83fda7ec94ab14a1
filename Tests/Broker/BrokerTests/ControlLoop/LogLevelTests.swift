import Messages
import Testing
import Vocabulary

@testable import BrokerRuntime

/// The BROKER_LOGGER resource, whose type is 8.
struct LogLevelTests {
    private func level(_ harness: BrokerHarness) throws -> String? {
        try harness.describe(8, "1").configs.first?.value
    }

    @Test(arguments: ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"])
    func `a level that is set is described`(name: String) throws {
        let harness = try BrokerHarness()
        #expect(try harness.alter(8, "1", [("root", 0, name)]).errorCode == 0)
        let configs = try harness.describe(8, "1").configs
        #expect(configs.map(\.name) == ["root"] && configs[0].value == name && !configs[0].readOnly)
    }

    @Test func `validation changes nothing`() throws {
        let harness = try BrokerHarness()
        #expect(try harness.alter(8, "1", [("root", 0, "DEBUG")], validateOnly: true).errorCode == 0)
        #expect(try level(harness) == "INFO")
    }

    @Test func `an invalid change has Kafka's error code and no effect`() throws {
        let harness = try BrokerHarness()
        let cases: [(broker: String, changes: [(String, Int8, String?)], code: ErrorCode)] = [
            ("1", [("root", 0, "LOUD")], .invalidConfig),
            ("1", [("root", 0, "debug")], .invalidConfig),
            ("1", [("root", 0, String(repeating: "x", count: 32767))], .invalidConfig),
            ("1", [("root", 0, "DEBUG"), ("kafka.server", 0, "DEBUG")], .invalidConfig),
            ("1", [("kafka.server", 1, nil)], .invalidConfig),
            ("1", [("root", 0, nil)], .invalidRequest),
            ("1", [("root", 1, nil)], .invalidRequest),
            ("1", [("root", 2, "DEBUG")], .invalidRequest),
            ("1", [("root", 3, "DEBUG")], .invalidRequest),
            ("1", [("root", 9, "DEBUG")], .invalidRequest),
            ("1", [("root", 0, "DEBUG"), ("root", 0, "WARN")], .invalidRequest),
            ("2", [("root", 0, "DEBUG")], .invalidRequest),
            ("", [("root", 0, "DEBUG")], .invalidRequest),
        ]
        for (index, one) in cases.enumerated() {
            #expect(
                try harness.alter(8, one.broker, one.changes).errorCode == one.code.rawValue, "case \(index)")
            #expect(try level(harness) == "INFO", "case \(index)")
        }
    }

    @Test func `a resource that is named twice is rejected as a whole`() throws {
        let harness = try BrokerHarness()
        var config = IncrementalAlterConfigsRequest.AlterableConfig()
        (config.name, config.value) = ("root", "DEBUG")
        var resource = IncrementalAlterConfigsRequest.AlterConfigsResource()
        (resource.resourceType, resource.resourceName, resource.configs) = (8, "1", [config])
        var request = IncrementalAlterConfigsRequest()
        request.resources = [resource, resource]
        #expect(try harness.ask(request).responses.map(\.errorCode) == [ErrorCode.invalidRequest.rawValue])
        #expect(try level(harness) == "INFO")
    }
}
