import AvroSchemas
import SchemaModel
import Testing
import Vocabulary

@Suite struct BadInputTests {
    private let sample: String = record(
        "['null','R'],'default':null", map(of: array(of: "'double'")) + ",'default':{'k':[1,2.5e9]}",
        enumeration("'A','B'") + ",'default':'B'", fixed("b.F", ",'aliases':['G']") + ",'default':'xy'",
        "['string','b.F'],'default':'some text, é'", "{'type':'int','logicalType':'date'},'default':12345",
        name: "a.R")

    @Test func payloadDepthIsLimited() throws {
        let schema = try parse(record("['null','R']"))
        let deepest = [UInt8](repeating: 2, count: SchemaLimits.depth - 1) + [0]
        #expect(try schema.encoded(schema.decoded(deepest)) == deepest)
        #expect(schema.violation([2] + deepest)?.hasSuffix("levels deep") == true)
        #expect(throws: Violation.self) { try parse(record("'R','default':{}")).encoded("{}") }
    }

    @Test func exponentiallyManyEmptyRecordsExhaustTheBudget() throws {
        let imports = (1...60).map {
            record("'R\($0 - 1)','default':{}", "'R\($0 - 1)','default':{}", name: "R\($0)")
        }
        let schema = try parse("'R60'", imports: [record(name: "R0")] + imports)
        #expect(schema.violation([])?.hasSuffix("too complex for its size") == true)
        #expect(throws: Violation.self) { try schema.encoded("{}") }
        #expect(try schema.reasons(reading: schema) == [])
    }

    @Test func longChainsOfTypesAreRefused() throws {
        let chain = (0..<1000).map { record("'R\(($0 + 1) % 1000)'", name: "R\($0)") }
        let text = "[\(chain.joined(separator: ","))]"
        #expect(throws: InvalidSchema.self) { try parse(text) }
        let stored = try parse(text, isNew: false)
        #expect(throws: InvalidSchema.self) { try stored.reasons(reading: stored) }
    }

    @Test func mutatedSchemasAreRefusedOrStable() throws {
        var (random, accepted) = (SeededGenerator(seed: 1), 0)
        let original = Array(json(sample).utf8)
        for _ in 0..<1500 {
            let text = String(decoding: mutate(original, with: original, &random), as: UTF8.self)
            guard let schema = try? parse(text) else { continue }
            accepted += 1
            let normalized = Bool.random(using: &random)
            let stored = schema.storedText(normalized: normalized)
            let copy = try parse(stored)
            #expect(copy.storedText(normalized: normalized) == stored)
            #expect(try copy.reasons(reading: schema) == [])
        }
        #expect(accepted > 50)
    }

    @Test func mutatedPayloadsAreRefusedOrRoundTrip() throws {
        var (random, accepted) = (SeededGenerator(seed: 2), 0)
        let schema = try parse(sample)
        let original = try schema.encoded("{'f0':{}}")
        for _ in 0..<2000 {
            let payload = mutate(original, with: [0, 1, 2, 3, 4, 0x7F, 0x80, 0xC3, 0xFF], &random)
            guard schema.violation(payload) == nil else { continue }
            accepted += 1
            let text = try schema.decoded(payload)
            // Jansson refuses NUL in keys.
            if text.contains(#"\u0000":"#) { continue }
            #expect(try schema.decoded(schema.encode(json: Array(text.utf8), message: nil)) == text)
        }
        #expect(accepted > 100)
    }

    private func mutate(_ original: [UInt8], with alphabet: [UInt8], _ random: inout SeededGenerator)
        -> [UInt8]
    {
        var bytes = original
        for _ in 0..<Int.random(in: 1...2, using: &random) {
            let (position, byte) = (
                Int.random(in: bytes.indices, using: &random), alphabet.randomElement(using: &random)!
            )
            switch random.next() % 4 {
            case 0: bytes.remove(at: position)
            case 1: bytes.insert(byte, at: position)
            default: bytes[position] = byte
            }
        }
        return bytes
    }
}
