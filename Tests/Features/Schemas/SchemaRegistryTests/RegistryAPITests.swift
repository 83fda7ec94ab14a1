import JSONValues
import SchemaRegistry
import Testing

struct RegistryAPITests {
    let registry = TestRegistry()
    let reference = json(#"{"references":[{"name":"A","subject":"a","version":-1}]}"#)

    @Test func equalSchemasShareAnIDWithinTheirContext() {
        #expect(
            [
                registry.register("a", #""int""#), registry.register("b", #"{ "type": "int" }"#),
                registry.register("a", #""long""#),
            ] == [1, 1, 2])
        #expect(registry.register(":.x:c", #""long""#) == 1)
        #expect(registry("GET /schemas/ids/1/subjects") == .strings(["a", "b"]))
        #expect(registry("GET /schemas/ids/1/schema?subject=c") == .string("long"))
        #expect(registry("GET /contexts/.x/schemas/ids/1/schema") == .string("long"))
        #expect(registry("GET /subjects?offset=1") == .strings(["b", ":.x:c"]))
        #expect(registry("GET /contexts") == .strings([".", ".x"]))
    }

    @Test(arguments: [
        ("NONE", "111"), ("BACKWARD", "101"), ("FORWARD", "011"), ("FULL", "001"),
        ("BACKWARD_TRANSITIVE", "000"), ("FORWARD_TRANSITIVE", "000"), ("FULL_TRANSITIVE", "000"),
    ])
    func eachLevelComparesItsDirectionsAndVersions(level: String, expected: String) {
        registry("PUT /config", ["compatibility": .string("none")])
        for type in ["string", "long"] { registry.register("s", "\"\(type)\"") }
        registry("PUT /config/s", ["compatibility": .string(level)])
        for (type, digit) in zip(["double", "int", "long"], expected) {
            let result = registry(
                "POST /compatibility/subjects/s/versions?verbose=true", ["schema": .string("\"\(type)\"")])
            #expect(
                result["is_compatible"] == .bool(digit == "1")
                    && result["messages"]?.items.isEmpty == (digit == "1"))
        }
        #expect(registry.register("s", #""double""#) == (expected.first == "1" ? 3 : 40901))
    }

    @Test func deletionIsSoftFirstAndRespectsReferences() {
        registry.register("a", record("A"))
        #expect(registry.register("b", record("B", #"{"name":"f","type":"A"}"#), reference) == 2)
        #expect(registry.register("b", record("B", #"{"name":"f","type":\#(record("A"))}"#)) == 2)
        #expect(registry("GET /subjects/a/versions/1/referencedby") == json("[2]"))
        let steps: [(String, Int64?)] = [
            ("DELETE /subjects/a", 42206), ("DELETE /subjects/b?permanent=true", 40405),
            ("DELETE /subjects/b/versions/1?permanent=true", 40407),
            ("DELETE /subjects/b/versions/2", 40402), ("DELETE /subjects/b/versions/0", 42202),
            ("DELETE /subjects/b/versions/latest", nil),
            ("DELETE /subjects/b/versions/1", 40406), ("DELETE /subjects/b", 40404),
            ("GET /subjects/b/versions", 40401), ("GET /schemas/ids/2", nil),
            ("DELETE /subjects/a", nil), ("DELETE /subjects/a?permanent=true", 42206),
            ("DELETE /subjects/b?permanent=true", nil), ("GET /schemas/ids/2", 40403),
            ("GET /config/a", 40408), ("GET /mode/a", 40409), ("PUT /subjects", 405),
            ("GET /associations/resources/-/t", 404),
        ]
        for (line, code) in steps { #expect(registry.code(line) == code, "\(line)") }
    }

    @Test func importKeepsIDsAndTextAndOverwritesNothing() {
        registry.register("old", record("A"))
        #expect(registry.register("s", #""int""#, ["id": .int(70)]) == 42205)
        #expect(registry.code("PUT /mode", ["mode": .string("IMPORT")]) == 42205)
        registry("PUT /mode/s", ["mode": .string("IMPORT")])
        #expect(registry.register("s", #"{"type": "int"}"#, ["id": .int(70), "version": .int(5)]) == 70)
        #expect(registry("GET /subjects/s/versions/5")["schema"] == .string(#"{"type": "int"}"#))
        for members in ["{}", #"{"id":1}"#, #"{"id":71,"version":5}"#] {
            #expect(registry.register("s", #""long""#, json(members)) == 42205)
        }
        #expect(registry.register("next", #""long""#) == 71)
        registry("PUT /mode", ["mode": .string("READONLY")])
        #expect(
            registry.register("next", #""long""#) == 71 && registry.register("next", #""double""#) == 42205)
    }

    @Test func theGUIDCoversTextReferencesAndMetadata() {
        registry.register("a", record("A"))
        registry.register(
            "b", #""int""#, reference.adding(json(#"{"metadata":{"properties":{"b":"2","a":"1"}}}"#)))
        #expect(
            registry("GET /schemas/guids/2b85d3d6-2980-7e0a-0073-ffca74c9a946")["subject"] == .string("a"))
        #expect(registry("GET /schemas/ids/2")["guid"] == .string("abc4f54f-62c3-b1d8-c188-36524c054c49"))
        // The next version inherits the metadata, and registering it again adds nothing.
        for _ in 0..<2 { #expect(registry.register("b", #""long""#) == 3) }
        #expect(registry("GET /subjects/b/metadata?key=a&value=1")["version"] == .int(2))
    }

    @Test func aForbiddenSubjectIsNotReachableByIDReferenceOrAlias() {
        registry.register("a", record("A"))
        registry.isAllowed = { $0.subject != Subject("a") }
        registry("PUT /config/door", ["alias": .string("a")])
        #expect(
            registry.code("GET /schemas/ids/1") == 40301
                && registry.code("GET /subjects/door/versions/1") == 40301)
        #expect(registry.register("b", #""A""#, reference) == 40301)
        #expect(registry("GET /schemas") == .array([]))
    }

    @Test func aliasesAndBareNamesReachOtherContexts() {
        registry.register("first", #""int""#)
        registry.register(":.x:s", #""long""#)
        registry("PUT /config/alias", ["alias": .string(":.x:s")])
        for path in ["schemas/ids/1/schema?subject=alias", "subjects/s/versions/1/schema"] {
            #expect(registry("GET /" + path) == .string("long"))
        }
        registry("PUT /config/alias", ["alias": .null])
        #expect(registry.code("GET /subjects/alias/versions") == 40401)
    }

    @Test func rulesAreCheckedAndGetTheirDefaults() {
        let rules = ["", #","kind":"TRANSFORM","mode":"WRITEREAD""#, #","kind":"TYPO""#].map {
            json(#"{"ruleSet":{"domainRules":[{"name":"r"\#($0)}]}}"#)
        }
        #expect(rules.map { registry.register("s", #""int""#, $0) } == [1, 1, 42210])
    }

    @Test func inputPastALimitIsRefused() {
        #expect(registry.register("s", String(repeating: " ", count: 1 << 20) + #""int""#) == 42209)
        #expect(registry.register(String(repeating: "s", count: 1025), #""int""#) == 42208)
        #expect(registry.register("s", String(repeating: "[", count: 100_000)) == 42201)
        #expect(registry.log.isEmpty)
    }
}
