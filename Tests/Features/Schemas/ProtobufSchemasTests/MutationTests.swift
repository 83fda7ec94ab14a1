import ProtobufSchemas
import Testing
import Vocabulary

@Suite struct MutationTests {
    private func mutations(of original: [UInt8], count: Int) -> [[UInt8]] {
        var random = SeededGenerator(seed: 1)
        return (0..<count).map { _ in
            func range() -> Range<Int> {
                original[Int.random(in: original.indices, using: &random)...].prefix(Int(random.next() % 4))
                    .indices
            }
            var copy = original
            let replacement = Bool.random(using: &random) ? original[range()] : [UInt8(random.next() % 256)]
            copy.replaceSubrange(range(), with: replacement)
            return copy
        }
    }

    @Test func anAcceptedSchemaHasStableText() throws {
        let encoded = try #require(try schema(sample).text(format: "serialized"))
        let descriptor = try #require(Base64.decode(encoded))
        let texts = mutations(of: Array(sample.utf8), count: 100).map { String(decoding: $0, as: UTF8.self) }
        let descriptors = mutations(of: descriptor, count: 150).map { Base64.encode($0) }
        let accepted = (texts + descriptors).compactMap { try? schema($0) }
        #expect(accepted.count > 10)
        for parsed in accepted {
            for normalized in [false, true] {
                let text = parsed.storedText(normalized: normalized)
                #expect(try schema(text).storedText(normalized: normalized) == text)
            }
        }
    }

    @Test func exactlyTheValidPayloadsDecode() throws {
        let order = try schema(sample)
        for payload in mutations(of: try order.payload(sampleJSON), count: 2000) {
            let json = try? order.json(payload)
            #expect((order.verdict(payload) == "valid") == (json != nil), "\(payload)")
        }
    }

    @Test func acceptedJSONRoundTrips() throws {
        let order = try schema(sample)
        let payloads = mutations(of: Array(sampleJSON.utf8), count: 500).compactMap {
            try? order.encode(json: $0, message: nil)
        }
        #expect(payloads.count > 10)
        for payload in payloads { #expect(try order.payload(order.json(payload)) == payload) }
    }
}
