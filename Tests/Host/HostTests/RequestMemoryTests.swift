import Host
import Synchronization
import Testing
import Vocabulary

struct RequestMemoryTests {
    /// Notes who got a place.
    private final class Places: Sendable {
        let given = Mutex<[String]>([])
        func take() -> [String] {
            given.withLock { given in
                defer { given = [] }
                return given
            }
        }
    }

    private let memory = RequestMemory(bytesMax: 100)
    private let places = Places()
    private let start = Instant(nanoseconds: 1)

    private func ask(_ name: String, _ lacking: Int, atMs: Int64 = 0) -> RequestMemory.Answer {
        memory.ask(for: lacking, at: start.adding(milliseconds: atMs)) { [places] in
            places.given.withLock { $0.append(name) }
        }
    }

    @Test func `while there is plenty nobody needs a place`() {
        memory.change(by: 49, at: start)
        #expect(ask("a", 1000) == .free)
        #expect(memory.taken == 49)
        memory.change(by: 1, at: start)
        #expect(ask("a", 50) == .placed)
        #expect(memory.taken == 100)
    }

    @Test func `whoever has a place can end, and others follow in order`() {
        memory.change(by: 50, at: start)
        #expect(ask("a", 40) == .placed)
        #expect(!memory.isShort)
        #expect(ask("b", 40) == .waits)
        #expect(ask("c", 40) == .waits)
        #expect(memory.isShort)
        memory.change(by: -40, endsPlace: true, at: start)
        #expect(places.take() == ["b"])
        memory.change(by: -50, at: start)
        #expect(places.take() == ["c"])
        #expect(!memory.isShort)
        #expect(memory.taken == 80)
    }

    @Test func `where nobody has a place the next one gets it, however large it is`() {
        memory.change(by: 100, at: start)
        #expect(ask("a", 1000) == .placed)
        #expect(ask("b", 1000) == .waits)
        memory.change(by: -1000, endsPlace: true, at: start)
        #expect(places.take() == ["b"])
    }

    @Test func `small frames go before a large one that waits, for ten seconds`() {
        memory.change(by: 50, at: start)
        #expect(ask("a", 10) == .placed)
        #expect(ask("large", 90) == .waits)
        #expect(ask("b", 10) == .placed)
        #expect(ask("c", 10, atMs: 10_000) == .waits)
        memory.change(by: -10, endsPlace: true, at: start.adding(milliseconds: 10_000))
        #expect(places.take() == [])
        memory.change(by: -10, endsPlace: true, at: start.adding(milliseconds: 10_000))
        #expect(places.take() == ["large"])
        // Now it is the next one's turn to wait.
        #expect(ask("d", 1, atMs: 10_000) == .waits)
        memory.change(by: -90, endsPlace: true, at: start.adding(milliseconds: 10_001))
        #expect(places.take() == ["c", "d"])
    }
}
