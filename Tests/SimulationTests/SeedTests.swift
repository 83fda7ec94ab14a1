import Simulation
import Testing
import Vocabulary

/// A few whole runs of real clusters. `Tests/run` has many more, and the planted bugs, with the release build of `simulate`.
struct SeedTests {
    /// Where leader after leader is cut off clients may get nothing written.
    private static let seeds = (1...20 as ClosedRange<UInt64>)
        .filter { !SimulationOptions(seed: $0).faults.kinds.contains(.figureEight) }.prefix(2)

    @Test(arguments: seeds)
    func `a cluster keeps its promises through whatever this seed does to it`(seed: UInt64) {
        // Tests/run gives the release build the full runs.
        var options = SimulationOptions(seed: seed)
        options.faultyMs = min(options.faultyMs, 3000)
        let result = Simulation(seed: seed, options: options).run()
        #expect(
            result.failure == nil,
            """
            seed \(seed): \(result.failure.map(String.init(describing:)) ?? "")
            \(result.options.description)
            \(result.trace.joined(separator: "\n"))
            """)
        #expect(result.counters.written > 0)
    }

    /// Its clients read back all that was acknowledged at the end, and never ask who leads.
    @Test(arguments: (11...30 as ClosedRange<UInt64>).filter { SimulationOptions(seed: $0).voters >= 3 }.prefix(2))
    func `clients that reach any one broker find every partition through it`(seed: UInt64) {
        var options = SimulationOptions(seed: seed)
        options.faultyMs = 5000
        options.faults.operations = OperatorOptions()
        options.workload.clients = 1
        options.workload.kafka.clients = 2
        (options.workload.kafka.produces, options.workload.kafka.isBalanced) = (true, true)
        options.workload.kafka.deletes = false
        let result = Simulation(seed: seed, options: options).run()
        #expect(
            result.failure == nil,
            """
            seed \(seed): \(result.failure.map(String.init(describing:)) ?? "")
            \(result.options.description)
            \(result.trace.joined(separator: "\n"))
            """)
        #expect(result.kafka.produced > 0)
    }

    @Test(arguments: [3] as [UInt64])
    func `a seed gives the same run each time`(seed: UInt64) {
        let first = Simulation(seed: seed).run()
        let second = Simulation(seed: seed).run()
        #expect(first.digest == second.digest)
        #expect(first.happenings == second.happenings)
        #expect(first.counters == second.counters)
    }

    @Test func `two seeds give two runs`() {
        func digest(_ seed: UInt64) -> Digest {
            var options = SimulationOptions(seed: seed)
            options.faultyMs = 200
            return Simulation(seed: seed, options: options).run().digest
        }
        #expect(digest(3) != digest(5))
    }
}
