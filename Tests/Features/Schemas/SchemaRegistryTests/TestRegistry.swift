import JSONValues
import Messages
import SchemaRegistry
import Testing

/// Runs requests, and replays their records at once.
final class TestRegistry {
    private(set) var log: [RegistryRecord] = []
    private(set) var state = RegistryState()
    var isAllowed: @Sendable (SubjectAccess) -> Bool = { _ in true }
    private let cache = ParseCache()

    func append(_ record: RegistryRecord) throws {
        log.append(record)
        try state.replay(record, timestamp: 0)
    }

    func append(key: String, value: String) throws {
        try append(RegistryRecord(key: Array(key.utf8), value: Array(value.utf8)))
    }

    /// What a broker loads after compaction has also removed the tombstones.
    func compacted() -> TestRegistry {
        let (other, last) = (TestRegistry(), Dictionary(log.enumerated().map { ($1.key, $0) }) { $1 })
        for index in last.values.sorted() where log[index].value != nil { try? other.append(log[index]) }
        return other
    }

    /// - Parameter line: such as `GET /subjects?deleted=true`.
    @discardableResult
    func callAsFunction(_ line: String, _ body: JSON? = nil) -> JSON {
        let words = line.split { " ?&".contains($0) }
        var request = SchemaRegistryRequest()
        (request.method, request.path) = (String(words[0]), words[1].split(separator: "/").map(String.init))
        request.body = Array((body?.description ?? "").utf8)
        for pair in words[2...].map({ $0.split(separator: "=") }) {
            var parameter = SchemaRegistryRequest.Parameter()
            (parameter.name, parameter.value) = (String(pair[0]), String(pair[1]))
            request.parameters.append(parameter)
        }
        let outcome = RegistryCall(request, state: state, cache: cache, isAllowed: isAllowed).run()
        for record in outcome.records { try? append(record) }
        return (try? JSON.parse(outcome.body)) ?? .null
    }

    func code(_ line: String, _ body: JSON? = nil) -> Int64? { self(line, body)["error_code"]?.integer }

    /// - Returns: the id, or else the error code.
    @discardableResult
    func register(_ subject: String, _ text: String, _ members: JSON = [:]) -> Int64? {
        let response = self("POST /subjects/\(subject)/versions", members.adding(["schema": .string(text)]))
        return (response["id"] ?? response["error_code"])?.integer
    }
}

func json(_ text: String) -> JSON { (try? JSON.parse(Array(text.utf8))) ?? .null }

func record(_ name: String, _ fields: String = "") -> String {
    #"{"type":"record","name":"\#(name)","fields":[\#(fields)]}"#
}
