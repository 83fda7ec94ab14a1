import Client
import Messages
import Testing
import Vocabulary
import ZooKeeper

@Suite struct ExactNamesTests {
    private let composed = "/caf\u{E9}"
    private let decomposed = "/cafe\u{301}"

    @Test func aChrootMatchesByBytes() throws {
        let chroot = try #require(Chroot(composed))
        #expect(chroot != Chroot(decomposed))
        #expect(chroot.raised(decomposed + "/a").exact == (decomposed + "/a").exact)
        #expect(chroot.raised(composed + "/\u{301}a").exact == "/\u{301}a")
    }

    @Test func aChrootMayBeginWithACombiningMark() throws {
        let address = try #require(ZooKeeperAddress("host:1/\u{301}a"))
        #expect(address.chroot.lowered("/b").exact == "/\u{301}a/b")
    }

    @Test func watchesOnEquivalentPathsAreRestoredSeparately() {
        var register = WatchRegister()
        for path in [composed, decomposed] { register.answered(.data(path), code: .ok) }
        #expect(register.requests(relativeZxid: 0).flatMap(\.data).count == 2)
        register.fired(.nodeDataChanged, composed)
        #expect(register.requests(relativeZxid: 0).flatMap(\.data).map(\.exact) == [decomposed.exact])
    }

    @Test func theKelvinSignDoesNotNameTopicK() {
        var response = MetadataResponse()
        response.topics = [.init()]
        response.topics[0].name = "K"
        var view = ClusterView()
        view.apply(response)
        #expect(view.topics["K"] != nil)
        #expect(view.topics["\u{212A}"] == nil)
    }
}
