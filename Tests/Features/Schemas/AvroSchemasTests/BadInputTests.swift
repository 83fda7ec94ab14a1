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

    @Test func exponentiallyManyEmptyRecordsAreValid() throws {
        let imports = (1...60).map {
            record("'R\($0 - 1)','default':{}", "'R\($0 - 1)','default':{}", name: "R\($0)")
        }
        let schema = try parse("'R60'", imports: [record(name: "R0")] + imports)
        #expect(schema.violation([]) == nil)
        #expect(try schema.encoded("{}") == [])
        #expect(try schema.reasons(reading: schema) == [])
    }

    @Test func longChainsOfTypesAreRefusedUnlessStored() throws {
        let chain = (0..<1000).map { record("'R\(($0 + 1) % 1000)'", name: "R\($0)") }
        let text = "[\(chain.joined(separator: ","))]"
        #expect(throws: InvalidSchema.self) { try parse(text) }
        let stored = try parse(text, isNew: false)
        #expect(try stored.reasons(reading: stored) == [])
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

    @Test func onlyTheOutputLimitsAnArrayOfEmptyValues() throws {
        let (schema, huge) = (try parse(array(of: record("'null'"))), [254, 255, 255, 127, 0] as [UInt8])
        #expect(schema.violation(huge) == nil)
        #expect(try schema.decoded([128, 128, 2, 0]).utf8.count == 16384 * 12 + 1)
        let error = #expect(throws: Violation.self) { try schema.decoded(huge) }
        #expect(error?.isOverLimit == true)
    }

    @Test func nestedUnionsAreSearchedOnce() throws {
        let branches = [
            record("['null','A','B']", "'int'", name: "A"),
            record("['null','A','B']", "'boolean'", name: "B"),
        ]
        let schema = try parse("[\(branches.joined(separator: ","))]")
        func nested(_ leaf: String) -> String {
            (0..<90).reduce(leaf) { text, _ in "{'f0':\(text),'f1':true}" }
        }
        let expected: [[UInt8]] = [[2], Array(repeating: 4, count: 89), [0], Array(repeating: 1, count: 90)]
        #expect(try schema.encoded(nested("null")) == Array(expected.joined()))
        let error = #expect(throws: Violation.self) { try schema.encoded(nested("1")) }
        #expect(error?.isOverLimit == false)
    }

    @Test func aLimitDoesNotSelectAnotherBranch() throws {
        let schema = try parse("[\(record("'R','default':{}")),\(map(of: "'int'"))]")
        let error = #expect(throws: Violation.self) { try schema.encoded("{}") }
        #expect(error?.isOverLimit == true)
    }
}
