import JSONValues
import TestSeeds
import Testing
import Vocabulary

@testable import SchemaRegistry

struct RegistryLogTests {
    let registry = TestRegistry()

    @Test func recordsHaveConfluentsFormat() {
        registry.register("s", "{}", ["schemaType": .string("JSON")])
        registry("PUT /config", ["compatibility": .string("FULL")])
        registry("DELETE /subjects/s")
        #expect(
            registry.log.map { String(decoding: $0.key + [32] + ($0.value ?? []), as: UTF8.self) } == [
                #"{"keytype":"SCHEMA","subject":"s","version":1,"magic":1} {"subject":"s","version":1,"id":1,"schemaType":"JSON","schema":"{}","deleted":false}"#,
                #"{"keytype":"CONFIG","subject":null,"magic":0} {"compatibilityLevel":"FULL"}"#,
                #"{"keytype":"DELETE_SUBJECT","subject":"s","magic":0} {"subject":"s","version":1}"#,
            ])
    }

    @Test func aDeletedSchemaOfAnotherRegistryStaysDeletedAndKeepsItsID() throws {
        try registry.append(
            key: #"{"subject": "s", "version": 1, "magic": 1, "keytype": "SCHEMA"}"#,
            value: #"{"id": 9, "schema": "\"int\""}"#)
        for flag in [false, true] { #expect(registry("DELETE /subjects/s?permanent=\(flag)") == json("[1]")) }
        let loaded = registry.compacted()
        #expect(loaded.state.schemaCount == 0 && loaded.register("s", #""long""#) == 10)
    }

    @Test(arguments: ["ours", "theirs"]) func aConflictingRecordNeverTakesAnID(subject: String) throws {
        registry.register("ours", #""int""#)
        #expect(throws: RegistryRecord.Problem.self) {
            try registry.append(
                key: #"{"keytype":"SCHEMA","subject":"\#(subject)","version":1,"magic":1}"#,
                value: #"{"id":1,"schema":"\"null\""}"#)
        }
        for record in registry.state.repairs { try registry.append(record) }
        #expect(
            registry.state.repairs.isEmpty
                && registry.compacted()("GET /schemas/ids/1/schema") == .string("int"))
        registry("DELETE /subjects/ours/versions/1")
        #expect(registry.compacted()("GET /schemas/ids/1/schema") == .string("int"))
    }

    @Test func karapaceSortsKeysAndDeletesWithEmptyValues() throws {
        let text = #"{"type":"int","b":1,"a":2}"#
        func write(_ subject: String, id: Int) throws {
            let value: JSON = ["id": .of(id), "schema": .string(#"{"a": 2, "b": 1, "type": "int"}"#)]
            try registry.append(
                key: #"{"keytype":"SCHEMA","subject":"\#(subject)","version":1,"magic":1}"#,
                value: value.description)
        }
        registry.register("ours", text)
        try write("shared", id: 1)
        try write("theirs", id: 2)
        #expect(registry.register("theirs", text) == 2)
        try registry.append(key: #"{"keytype":"SCHEMA","subject":"ours","version":1,"magic":1}"#, value: "")
        #expect(registry("GET /subjects") == .strings(["shared", "theirs"]))
    }

    @Test(arguments: someSeeds(of: 1...20)) func compactionChangesNoResponse(seed: Int) throws {
        var random = SeededGenerator(seed: UInt64(seed))
        func pick(_ choices: String...) -> String { choices[Int.random(in: choices.indices, using: &random)] }
        for _ in 0..<80 {
            let subject = pick("a", "b", ":.x:a")
            switch pick("add", "add", "delete", "delete", "config") {
            case "add": registry.register(subject, "\"\(pick("int", "long", "float", "double"))\"")
            case "delete":
                registry(
                    "DELETE /subjects/\(subject)\(pick("", "/versions/1", "/versions/latest"))?permanent=\(pick("true", "false"))"
                )
            default:
                registry("\(pick("PUT", "DELETE")) /config/\(subject)", ["compatibility": .string("NONE")])
            }
        }
        let loaded = registry.compacted()
        for line in ["GET /schemas?deleted=true&subjectPrefix=:*:", "GET /config/a", "GET /contexts"] {
            #expect(loaded(line) == registry(line))
        }
        for subject in ["new", ":.x:new"] {
            #expect(loaded.register(subject, #""null""#) == registry.register(subject, #""null""#))
        }
    }

    @Test func theFlatReaderAgreesWithTheFullOneOnMutatedRecords() {
        var random = SeededGenerator(seed: 1)
        let original = Array(#"{"a":"é\"x\\\n","b":10,"c":0,"d":true,"e":false,"f":999999999999999999}"#.utf8)
        for _ in 0..<5000 {
            var text = original
            let at = Int.random(in: text.indices, using: &random)
            let end = min(text.count, at + [0, 1, 1, 2, 100][Int.random(in: 0..<5, using: &random)])
            text.replaceSubrange(
                at..<end, with: (original + [0, 255, 45, 46]).shuffled(using: &random).prefix(at % 3))
            #expect(FlatJSON.parse(text) == (try? JSON.parseLeniently(text)), "\(text)")
        }
    }
}
