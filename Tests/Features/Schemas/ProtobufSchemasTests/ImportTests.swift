import ProtobufSchemas
import SchemaModel
import Testing

@Suite struct ImportTests {
    private let large: String = (0..<200).map { "message S\($0) { optional int32 a = 1; }" }.joined()

    private func importer(of name: String, pool: ImportPool) throws -> ProtobufSchema {
        try ProtobufSchema(
            text: "import '\(name)'; message M { optional S0 s = 1; }",
            imports: [SchemaImport(name: name, text: large)],
            isNew: true, pool: pool)
    }

    @Test func aSharedImportIsCountedOnce() throws {
        let pool = ImportPool(capacity: 1 << 20)
        let first = try importer(of: "a", pool: pool)
        let held = pool.bytes
        // The two can differ by a few bytes, since the capacity of an array depends on the block that malloc finds.
        #expect(try importer(of: "a", pool: pool).reservedBytes < 4000)
        #expect(first.reservedBytes < 4000 && held > 100_000 && pool.bytes == held)
    }

    @Test func aFullPoolEvictsOnlyUnusedImports() throws {
        let pool = ImportPool(capacity: 250_000)
        try withExtendedLifetime(importer(of: "a", pool: pool)) {
            let unshared = try importer(of: "b", pool: pool)
            #expect(unshared.reservedBytes > 100_000)
            #expect(unshared.verdict(bytes("00 0a 02 08 01")) == "valid")
        }
        #expect(try importer(of: "b", pool: pool).reservedBytes < 4000)
    }

    @Test(arguments: ["leaf", "another name"])
    func anImportIsLinkedWithEachSchemasReferences(name: String) throws {
        for (leaf, json) in [
            ("message L {}", #"{"n":{"l":{}}}"#), ("enum L { A = 0; }", #"{"n":{"l":"A"}}"#),
        ] {
            let parsed = try schema(
                "import 'n'; message M { optional N n = 1; }",
                imports: [name: leaf, "n": "import 'leaf'; message N { optional L l = 1; }"])
            #expect(try parsed.json(parsed.payload(json)) == json)
        }
    }

    @Test func theLongestChainOfImportsLoads() throws {
        let imports = (1...SchemaLimits.references).map {
            SchemaImport(name: "\($0)", text: "import '\($0 - 1)'; message M\($0) {}")
        }
        let parsed = try ProtobufSchema(
            text: "import '\(imports.count)'; message M { optional M1 m = 1; }", imports: imports, isNew: true
        )
        #expect(parsed.verdict(bytes("00 0a 02 08 01")).hasPrefix("$.m: the schema does not declare"))
    }

    @Test func theDescriptorImportsAReferenceByItsName() throws {
        let parsed = try ["n.proto", "n"].map {
            try schema("import '\($0)'; message M { optional N n = 1; }", imports: ["n": "message N {}"])
        }
        #expect(parsed[0].text(format: "serialized") == parsed[1].text(format: "serialized"))
    }

    @Test func anAnyCanHoldAnImportedTypeThatNoFieldUses() throws {
        let parsed = try schema(
            "import 's'; message M { optional google.protobuf.Any a = 1; }", imports: ["s": large])
        let json = #"{"a":{"@type":"type.googleapis.com/S7","a":1}}"#
        #expect(try parsed.json(parsed.payload(json)) == json)
    }
}
