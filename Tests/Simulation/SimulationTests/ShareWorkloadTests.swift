import Testing

@testable import Simulation

struct ShareWorkloadTests {
    /// Any change to the broker changes what a seed does, so this takes seeds until they have had everything.
    @Test func `share groups go through every feature within a few seeds`() throws {
        var coverage = ShareCoverage()
        var missing = ShareEvent.allCases
        for seed in 4...13 as ClosedRange<UInt64> where !missing.isEmpty {
            var options = SimulationOptions(seed: seed)
            options.minimize()
            options.enableShares()
            (options.voters, options.brokers) = (1, 3)
            (options.faults.kinds, options.faults.gapMs, options.faultyMs) = ([.kill], 1500, 6000)
            options.workload.topics.operatorPauseMs = 200
            let result = Simulation(seed: seed, options: options).run()
            try #require(result.failure == nil, "seed \(seed)")
            coverage.add(try #require(result.shares))
            missing = ShareEvent.allCases.filter { coverage[$0] == 0 }
        }
        #expect(missing == [])
    }

    @Test func `queues are grown, reset, deleted and reconfigured within a few seeds`() throws {
        var coverage = QueueChangeCoverage()
        // That is rare: it takes a request that applies without a confirmation and is not repeated.
        var missing = QueueChange.allCases.filter { $0 != .explainedByUnknownOutcome }
        for seed in 1...20 as ClosedRange<UInt64> where !missing.isEmpty {
            var options = SimulationOptions(seed: seed)
            options.minimize()
            options.enableShares()
            (options.voters, options.brokers, options.faultyMs) = (1, 1, 8000)
            options.workload.topics.taskTopics = [.ordinary]
            options.workload.topics.taskPartitions = 2...3
            options.workload.shares.operations = ShareOptions.Operation.allCases
            options.workload.shares.operatorPauseMs = 300
            let result = Simulation(seed: seed, options: options).run()
            try #require(result.failure == nil, "seed \(seed)")
            coverage.add(try #require(result.queueChanges))
            missing.removeAll { coverage[$0] > 0 }
        }
        #expect(missing == [])
    }
}
