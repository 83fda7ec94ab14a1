import Messages
import Testing

struct SlowDialTests {
    private let world = PeerClientTests.World()

    @Test func `the response timeout starts again when the connection is made`() throws {
        world.ask("a", withinMs: 10_500)
        world.advance(milliseconds: 10_000)
        _ = try world.greeted()
        world.advance(milliseconds: 10_000)
        #expect(world.failures.isEmpty)
        world.advance(milliseconds: 600)
        #expect(world.failures == ["a unanswered"])
    }

    @Test func `a retry joins the dial that outlasted the first request`() throws {
        world.ask("a")
        world.advance(milliseconds: 10_000)
        #expect(world.failures == ["a unsent"])
        world.ask("b")
        #expect(world.dials.count == 1)
        let connection = try world.greeted()
        #expect(world.answer(1, with: MetadataResponse(), version: 13, connection) == "b")
    }
}
