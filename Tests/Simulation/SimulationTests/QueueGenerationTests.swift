import Testing
import Vocabulary

@testable import Simulation

struct QueueGenerationTests {
    private var generation = QueueGeneration()

    private mutating func move(to offset: Int64, _ outcome: QueueGeneration.Outcome) {
        if let next = generation.move(to: offset, outcome: outcome) { generation = next }
    }

    private mutating func reset(to offset: Int64) {
        move(to: offset, .confirmed(sentAt: Instant(nanoseconds: 1)))
    }

    @Test mutating func `a confirmed reset skips the tasks before it, and makes all later ones due`() throws {
        reset(to: 50)
        reset(to: 10)
        #expect(generation.dueFrom == 10)
        #expect(!generation.mayRestart(10))
        try generation.checkDelivery(at: 10)
        #expect(throws: Violation.self) { try generation.checkDelivery(at: 9) }
    }

    @Test mutating func `an unknown outcome excuses only what that reset would do`() throws {
        reset(to: 10)
        move(to: 5, .failed)
        #expect(generation.dueFrom == 10)
        try generation.checkDelivery(at: 5)
        #expect(throws: Violation.self) { try generation.checkDelivery(at: 4) }
        move(to: 20, .failed)
        #expect(generation.dueFrom == 20)
    }

    @Test mutating func `a confirmation supersedes a failed request, but not an unanswered one`() {
        move(to: 5, .failed)
        move(to: 30, .unanswered)
        reset(to: 10)
        #expect(!generation.mayRestart(29))
        #expect(generation.mayRestart(30))
        #expect(generation.dueFrom == 30)
    }
}
