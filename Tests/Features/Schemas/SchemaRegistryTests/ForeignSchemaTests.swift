import JSONValues
import SchemaRegistry
import Schemas
import Testing

/// Schemas and requests that were meant for another registry.
struct ForeignSchemaTests {
    let registry = TestRegistry()

    private func store(_ text: String, version: Int) throws {
        try registry.append(
            key: #"{"keytype":"SCHEMA","subject":"s","version":\#(version),"magic":1}"#,
            value: (["id": .of(version), "schema": .string(text)] as JSON).description)
    }

    @Test func aSchemaThatCannotBeParsedIsServedFoundAndSuperseded() throws {
        let (odd, next) = (#"{"type":"odd"}"#, ["schema": .string(#"{"type":"odder"}"#)] as JSON)
        try store(odd, version: 1)
        #expect(registry("GET /schemas/ids/1?format=resolved")["schema"] == .string(odd))
        #expect(registry("POST /subjects/s", ["schema": .string(#"{ "type": "odd" }"#)])["id"] == .int(1))
        #expect(registry.register("s", odd) == 1 && registry.register("other", odd) == 1)
        #expect(registry.register("other-format", odd, ["schemaType": .string("PROTOBUF")]) == 42201)
        #expect(registry.code("POST /subjects/s/versions", next) == 42201)
        #expect(registry.code("POST /subjects/new/versions?force=true", next) == 42201)
        #expect(registry("POST /subjects/s/versions?force=true", next)["id"] == .int(2))
        let response = registry("POST /subjects/s/versions", ["schema": .string(#""int""#)])
        #expect(response["id"] == .int(3) && response["warnings"]?.items.count == 1)
    }

    @Test func anOldVersionIsFoundInAnyLayoutAfterLargeOnes() throws {
        try store(#"{ "type" : "int" }"#, version: 1)
        for version in 2...4 {
            try store(
                #"{"type":"long","doc":"\#(String(repeating: "\(version)", count: 400_000))"}"#,
                version: version)
        }
        for _ in 0..<2 { #expect(registry.register("s", #""int""#) == 1) }
    }

    @Test func aLookupNeedsNeitherTheMetadataNorTheOrderOfProperties() {
        let (text, reordered) = (#"{"type":"int","b":1,"a":2}"#, #"{"type":"int","a":2,"b":1}"#)
        registry.register("s", text, json(#"{"metadata":{"properties":{"owner":"shop"}}}"#))
        let ids = [text, reordered, #"{"type":"int","a":2}"#].map {
            registry("POST /subjects/s", ["schema": .string($0)])["id"]?.integer
        }
        #expect(ids == [1, 1, nil])
    }

    @Test func aLookupMayNameTheVersionInItsMetadata() {
        registry.register("s", #""int""#)
        let codes = [1, 2].map {
            registry.code(
                "POST /subjects/s",
                json(#"{"schema":"\"int\"","metadata":{"properties":{"confluent:version":\#($0)}}}"#))
        }
        #expect(codes == [nil, 40403])
    }

    @Test func anImportIsNotNormalized() {
        let text = #"{"type":"int","b":1,"a":2}"#
        registry("PUT /config", ["normalize": .bool(true)])
        registry("PUT /mode", ["mode": .string("IMPORT")])
        #expect(registry.register("s", text, ["id": .int(5)]) == 5)
        #expect(registry("GET /schemas/ids/5")["schema"] == .string(text))
    }

    @Test func scalarsAreConvertedToTheTypesOfTheirMembers() {
        registry.register("a", record("A"))
        let members = json(
            #"{"references":[{"name":"A","subject":"a","version":"1"}],"metadata":{"properties":{"version":1,"b":true}}}"#
        )
        #expect(registry.register("b", #"["null","A"]"#, members) == 2)
        #expect(
            registry("GET /schemas/ids/2")["metadata"] == json(#"{"properties":{"version":"1","b":"true"}}"#))
        #expect(registry("PUT /config", ["normalize": .string("True")]) == ["normalize": .bool(true)])
        #expect(registry.register("c", #""int""#, ["id": .string("x")]) == 422)
    }

    @Test func aDeletedIDReturnsOnlyForItsOwnSchema() {
        registry.register("s", #""int""#)
        for query in ["", "?permanent=true"] { registry("DELETE /subjects/s" + query) }
        let codes = [#""long""#, #""int""#].map {
            registry.compacted().code(
                "POST /needletail/import",
                json(#"{"subject":"t","version":1,"id":1}"#).adding(["schema": .string($0)]))
        }
        #expect(codes == [409, nil])
    }

    @Test func aTopicTakesItsSubjectsAndTheirReferencesAlong() {
        for subject in ["other-value", "t-eu-value", "shop.X", "a"] {
            registry.register(subject, record(subject == "a" ? "A" : "R\(subject.count)"))
        }
        registry.register(
            "t-value", #"["null","A"]"#, json(#"{"references":[{"name":"A","subject":"a","version":1}]}"#))
        let export = RegistryExport(registry.state)
        let versions = export.versions(of: "t", tags: [.id(5), .id(99)])
        #expect(
            versions.map(\.body["id"]) == [.int(4), .int(5)] && versions.map(\.isReferenced) == [true, false])
        #expect(export.versions(of: "u", tags: [.id(3)]).count == 1)

        let (free, taken) = (TestRegistry(), TestRegistry())
        for version in versions + versions {
            #expect(free.code("POST /needletail/import", version.body) == nil)
        }
        #expect(free.log.count == 3 && free("GET /schemas/ids/5") == registry("GET /schemas/ids/5"))
        taken.register("a", record("Other"))
        #expect(taken.code("POST /needletail/import?referenced=true", versions[0].body) == 409)
    }
}
