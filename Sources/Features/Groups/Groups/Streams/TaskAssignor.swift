import HeapModule
import Vocabulary

/// The sticky assignor of streams groups. A member is a thread, and the threads of a process share their state on disk.
///
/// The members' counts of active tasks differ by at most one, and so do their counts of stateful ones. Each process gets
/// its proportional share. Within those limits a task stays with its member, or else goes to a process that has its
/// state. No process gets two copies of a task.
struct TaskAssignor {
    struct Subtopology {
        let id: ExactText
        let taskCount: Int32
        let isStateful: Bool

        var tasks: [TaskID] { (0..<taskCount).map { TaskID(subtopology: id, partition: $0) } }
    }

    struct Member {
        let process: ExactText
        let previous: TaskSet
    }

    /// Tasks per thread, of a member or a process.
    private struct Load: Comparable {
        let index: Int
        var tasks: Int
        var threads: Int = 1

        static func < (a: Load, b: Load) -> Bool {
            (a.tasks * b.threads, a.index) < (b.tasks * a.threads, b.index)
        }
    }

    /// Each member may have `base` tasks. The remainder is shared among the processes by their threads, and fractions go
    /// to the first processes that need them.
    private struct Quota {
        let base: Int
        private var shares: [(quotient: Int, remainder: Int)]
        private var fractions: Int

        init(tasks: Int, _ processes: [[Int]]) {
            let members = processes.joined().count
            base = tasks / members
            shares = processes.map { (tasks % members * $0.count).quotientAndRemainder(dividingBy: members) }
            fractions = shares.reduce(tasks % members) { $0 - $1.quotient }
        }

        /// Whether a member with so many tasks gets another. One that is refused is always refused.
        mutating func take(having count: Int, in process: Int) -> Bool {
            if count != base { return count < base }
            if shares[process].quotient > 0 {
                shares[process].quotient -= 1
                return true
            }
            guard shares[process].remainder > 0, fractions > 0 else { return false }
            shares[process].remainder = 0
            fractions -= 1
            return true
        }
    }

    /// The members of each process.
    private let processes: [[Int]]
    private var processOfMember: [Int]
    private var previousOwners: [TaskID: Int] = [:]
    private var previousStandbys: [TaskID: [Int]] = [:]
    /// The processes that have been given each task.
    private var placements: [TaskID: [Int]] = [:]
    private var result: [TaskSet]

    /// - Returns: the tasks of each member, in the members' order.
    static func assign(_ subtopologies: [Subtopology], to members: [Member], standbyReplicas: Int)
        -> [TaskSet]
    {
        if members.isEmpty { return [] }
        var assignor = TaskAssignor(members)
        let stateful = subtopologies.filter(\.isStateful).flatMap(\.tasks)
        let stateless = subtopologies.filter { !$0.isStateful }.flatMap(\.tasks)
        var total = Quota(tasks: stateful.count + stateless.count, assignor.processes)
        var own = Quota(tasks: stateful.count, assignor.processes)
        // With the same base, the two quotas would compete for the remainder.
        if own.base < total.base {
            assignor.assignActive(stateful, within: &own)
        } else {
            assignor.assignActive(stateful, within: &total)
        }
        assignor.assignActive(stateless, within: &total)
        assignor.assignStandby(
            stateful,
            copies: min(standbyReplicas, assignor.processes.count - 1))
        return assignor.result
    }

    private init(_ members: [Member]) {
        processes = Dictionary(grouping: members.indices) { members[$0].process }.values.sorted {
            $0[0] < $1[0]
        }
        processOfMember = members.map { _ in 0 }
        result = members.map { _ in TaskSet() }
        for (process, indexes) in processes.enumerated() {
            for member in indexes {
                processOfMember[member] = process
                for task in members[member].previous.active { previousOwners[task] = member }
                for task in members[member].previous.standby {
                    previousStandbys[task, default: []].append(member)
                }
            }
        }
    }

    private func membersWithState(of task: TaskID) -> [Int] {
        (previousOwners[task].map { [$0] } ?? []) + (previousStandbys[task] ?? [])
    }

    private mutating func assignActive(_ tasks: [TaskID], within quota: inout Quota) {
        // Only so many of these tasks may be above a base, even if the quota covers others too.
        var extras = placements.count + tasks.count - quota.base * result.count
        func offer(_ task: TaskID, to member: Int) -> Bool {
            let (count, process) = (result[member].active.count, processOfMember[member])
            guard count < quota.base || extras > 0, quota.take(having: count, in: process) else {
                return false
            }
            if count == quota.base { extras -= 1 }
            result[member].active.insert(task)
            placements[task] = [process]
            return true
        }
        func offer(_ task: TaskID, inTurnTo queue: inout ArraySlice<Int>) -> Bool {
            while let member = queue.popFirst() {
                guard offer(task, to: member) else { continue }
                queue.append(member)
                return true
            }
            return false
        }

        // In this order, a member gives up first the tasks whose state others have, and some of each subtopology.
        var open = tasks.map { (previousStandbys[$0]?.count ?? 0, $0.partition, $0) }.sorted { $0 < $1 }.map(
            \.2)
        open = open.filter { task in !(previousOwners[task].map { offer(task, to: $0) } ?? false) }
        open = open.filter { task in !membersWithState(of: task).contains { offer(task, to: $0) } }
        var threads = processes.map { $0[...] }
        open = open.filter { task in
            !membersWithState(of: task).contains { offer(task, inTurnTo: &threads[processOfMember[$0]]) }
        }
        // Alternating between the processes spreads each subtopology over them.
        var all = processes.flatMap { $0.enumerated() }.sorted { $0 < $1 }.map(\.element)[...]
        for task in open.sorted() {
            let isPlaced = offer(task, inTurnTo: &all)
            invariant(isPlaced, "the members' quotas do not cover all tasks")
        }
    }

    private mutating func assignStandby(_ tasks: [TaskID], copies: Int) {
        if copies <= 0 { return }
        var (quota, extras) = (placements.count + tasks.count * copies).quotientAndRemainder(
            dividingBy: result.count)
        func load(of member: Int) -> Int { result[member].active.count + result[member].standby.count }
        func needsCopy(_ task: TaskID) -> Bool { placements[task, default: []].count <= copies }
        func has(_ task: TaskID, _ process: Int) -> Bool { placements[task, default: []].contains(process) }
        func give(_ task: TaskID, to member: Int) {
            result[member].standby.insert(task)
            placements[task, default: []].append(processOfMember[member])
        }
        for task in tasks {
            for member in membersWithState(of: task)
            where needsCopy(task) && load(of: member) < quota + min(extras, 1)
                && !has(task, processOfMember[member])
            {
                if load(of: member) == quota { extras -= 1 }
                give(task, to: member)
            }
        }

        var threads = processes.map { Heap($0.map { Load(index: $0, tasks: load(of: $0)) }) }
        var lightest = Heap(
            processes.enumerated().map {
                Load(index: $0, tasks: $1.map(load).reduce(0, +), threads: $1.count)
            })
        for task in tasks {
            var taken: [Load] = []
            while needsCopy(task), var process = lightest.popMin() {
                if !has(task, process.index) {
                    let member = threads[process.index].removeMin().index
                    give(task, to: member)
                    threads[process.index].insert(Load(index: member, tasks: load(of: member)))
                    process.tasks += 1
                }
                taken.append(process)
            }
            for process in taken { lightest.insert(process) }
        }
    }
}
