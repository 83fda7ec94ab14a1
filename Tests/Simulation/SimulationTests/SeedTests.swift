import TestSeeds
import Testing
import Vocabulary

@testable import Simulation

/// A few whole runs of real clusters. `Tests/run qualify` has many more, and the planted bugs, with the release build of `simulate`.
struct SeedTests {
    /// Where leader after leader is cut off clients may get nothing written.
    private static let seeds = (1...20 as ClosedRange<UInt64>)
        .filter { isShort($0) && !SimulationOptions(seed: $0).faults.kinds.contains(.figureEight) }.prefix(2)

    /// The others take most of a minute in a debug build.
    private static func isShort(_ seed: UInt64) -> Bool {
        let options = SimulationOptions(seed: seed)
        return !options.store.isEnabled && !options.liveness.isEnabled && options.faults.operations.faults.isEmpty && options.voters <= 3
    }

    @Test(arguments: someSeeds(of: seeds))
    func `a cluster keeps its promises through whatever this seed does to it`(seed: UInt64) {
        // Qualification gives the release build the full runs.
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
    @Test(arguments: someSeeds(of: (11...30 as ClosedRange<UInt64>).filter { SimulationOptions(seed: $0).voters == 3 }.prefix(2)))
    func `clients that reach any one broker find every partition through it`(seed: UInt64) {
        var options = SimulationOptions(seed: seed)
        options.dropFeatures()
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

    /// `Tests/simulations` repeats whole seeds.
    @Test func `a seed gives the same run each time, and another seed another`() {
        func run(_ seed: UInt64) -> Simulation.Result {
            var options = SimulationOptions(seed: seed)
            options.minimize()
            options.enableCompaction()
            (options.workload.clients, options.faults.kinds, options.faultyMs) = (1, [.kill, .power], 1000)
            return Simulation(seed: seed, options: options).run()
        }
        let (first, second) = (run(3), run(3))
        #expect(first.digest == second.digest && first.happenings == second.happenings)
        #expect(first.counters == second.counters && first.digest != run(5).digest)
    }
}
