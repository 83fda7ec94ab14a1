import Testing
import Vocabulary

@testable import Coordination

struct ZnodeNameTests {
    @Test func `equivalent names and names that combine with a slash are separate znodes`() throws {
        var station = Station()
        let client = try station.connect()
        let names = ["\u{E9}", "e\u{301}", "K", "\u{212A}", "\u{301}", "\u{600}"]
        for name in names {
            try station.create("/\(name)", by: client)
            try station.create("/\(name)/\(name)", by: client)
        }
        for name in names {
            #expect(try station.children("/\(name)", by: client).map(\.exact) == [name.exact])
            try station.delete("/\(name)/\(name)", by: client)
        }
    }

    @Test func `a digest id is split at its colon byte`() throws {
        let access = AccessControl(moreSchemes: [])
        // U+0600 forms one grapheme with the colon after it.
        let list = [ACLEntry(.all, Identity(scheme: "digest", id: "u\u{600}:secret"))]
        #expect(try access.fixed(list, for: []) == list)
        #expect(AccessControl.redacted(list).map(\.identity.id) == ["u\u{600}:x"])
        #expect(throws: CoordinationError.invalidACL) {
            try access.fixed([ACLEntry(.all, Identity(scheme: "digest", id: "u:\u{301}:secret"))], for: [])
        }
    }
}
