import JSONValues
import Testing
import Vocabulary

@Suite struct LenientParsingTests {
    @Test(arguments: [
        (#"{"a":1,"b":2,"\u0061":[3]}"#, #"{"a":[3],"b":2}"#),
        ("-18446744073709551615", "-18446744073709551615"),
        ("\u{FEFF}1", "1"), (#""\ud800\u0061\udc00""#, "\"\u{FFFD}a\u{FFFD}\""),
        ("[1e999,NaN]", "[null,null]"),
    ])
    func onlyLenientParsingAcceptsWhatJacksonDoes(text: String, expected: String) throws {
        #expect(try JSON.parseLeniently(Array(text.utf8)).description == expected)
        #expect(throws: JSON.SyntaxError.self) { try JSON.parse(Array(text.utf8)) }
    }

    @Test func theLastNameWinsInALargeObject() throws {
        let members = (0..<200).map { "\"\($0 % 100)\":\($0)" }.joined(separator: ",")
        #expect(
            try JSON.parseLeniently(Array("{\(members)}".utf8)).members.map(\.1.integer) == Array(100..<200))
    }

    @Test func itOtherwiseAgreesWithJansson() {
        let original = Array(
            #" {"a":[0,-1.5e+1,true,false,null,{},[]],"longer name":"é😀 and \n\"\/\u00E9 more text"}"#.utf8)
        let alphabet = original + [1, 9, 0x1F, 0x7F, 0xA2, 0xDC, 0xED, 0xFF]
        var (random, accepted) = (SeededGenerator(seed: 1), 0)
        for _ in 0..<5000 {
            var text = original
            let at = Int.random(in: text.indices, using: &random)
            let end = min(text.count, at + [0, 1, 1, 2, 1000].randomElement(using: &random)!)
            text.replaceSubrange(
                at..<end, with: Bool.random(using: &random) ? [] : [alphabet.randomElement(using: &random)!])
            let strict = try? JSON.parse(text)
            #expect((try? JSON.parseLeniently(text)) == strict)
            if strict != nil { accepted += 1 }
        }
        #expect(accepted > 500)
    }
}
