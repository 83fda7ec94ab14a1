import Testing
import Vocabulary

@testable import Groups

struct TaskAssignorTests {
    private let parts = [
        TaskAssignor.Subtopology(id: "0", taskCount: 6, isStateful: false),
        TaskAssignor.Subtopology(id: "1", taskCount: 6, isStateful: true),
    ]

    private func members(_ previous: [TaskSet]) -> [TaskAssignor.Member] {
        previous.enumerated().map { .init(process: "p\($0)".exact, previous: $1) }
    }

    @Test func `assignments are complete, balanced and stable through random changes`() {
        var random = SeededGenerator(seed: 1)
        var members: [TaskAssignor.Member] = []
        for _ in 0..<200 {
            members.removeAll { _ in Int.random(in: 0..<7, using: &random) == 0 }
            members.append(
                .init(process: "p\(Int.random(in: 0..<4, using: &random))".exact, previous: TaskSet()))
            let parts = (0..<2).map {
                TaskAssignor.Subtopology(
                    id: "\($0)".exact, taskCount: .random(in: 1...9, using: &random), isStateful: $0 == 1)
            }
            let (tasks, standbys) = (parts.flatMap(\.tasks), Int.random(in: 0...2, using: &random))
            let result = TaskAssignor.assign(parts, to: members, standbyReplicas: standbys)
            members = zip(members, result).map { .init(process: $0.process, previous: $1) }

            let processes = Dictionary(grouping: members, by: \.process).values.map { $0.map(\.previous) }
            let copies = min(standbys, processes.count - 1)
            #expect(result.flatMap(\.active).sorted() == tasks)
            #expect(
                result.flatMap(\.standby).sorted()
                    == parts[1].tasks.flatMap { repeatElement($0, count: copies) })
            let counts = result.map(\.active.count)
            #expect(counts.max()! - counts.min()! <= 1)
            let stateful = result.map { $0.active.count { $0.subtopology == "1" } }
            #expect(stateful.max()! - stateful.min()! <= 1)
            for threads in processes {
                let (active, standby) = (threads.flatMap(\.active), threads.flatMap(\.standby))
                let excess: Int = active.count * members.count - tasks.count * threads.count
                #expect(Set(active + standby).count == active.count + standby.count)
                #expect(abs(excess) < members.count)
            }
            #expect(
                TaskAssignor.assign(parts, to: members, standbyReplicas: standbys).map(\.active)
                    == result.map(\.active))
        }
    }

    @Test func `a new member takes only its share, from each subtopology`() {
        let before = TaskAssignor.assign(parts, to: members([TaskSet(), TaskSet()]), standbyReplicas: 0)
        let after = TaskAssignor.assign(parts, to: members(before + [TaskSet()]), standbyReplicas: 0)
        #expect(zip(after, before).allSatisfy { $0.active.isSubset(of: $1.active) })
        #expect(after[2].active.map(\.subtopology).sorted() == ["0", "0", "1", "1"])
    }

    @Test func `the stateful tasks of a lost member go to their standbys`() {
        let before = TaskAssignor.assign(
            parts, to: members([TaskSet(), TaskSet(), TaskSet()]), standbyReplicas: 1)
        let after = TaskAssignor.assign(parts, to: members(before.dropLast()), standbyReplicas: 1)
        for (new, old) in zip(after, before) {
            #expect(new.active.filter { $0.subtopology == "1" }.isSubset(of: old.all))
        }
    }
}
