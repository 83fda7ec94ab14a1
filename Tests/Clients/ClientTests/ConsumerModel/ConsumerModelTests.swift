import Foundation
import TestSeeds
import Testing

/// `CONSUMER_SEEDS=1..5000` runs other seeds.
struct ConsumerModelTests {
    @Test func `no interleaving of calls and faults skips a record or drops a seek`() throws {
        let chosen = ProcessInfo.processInfo.environment["CONSUMER_SEEDS"]
        let bounds = (chosen ?? "1..80").split(separator: ".").compactMap { UInt64($0) }
        let seeds = try #require(bounds.first)...#require(bounds.last)
        for seed in chosen == nil ? someSeeds(of: seeds) : Array(seeds) {
            let scenario = ConsumerScenario(seed: seed)
            try scenario.run(steps: 120)
            if let violation = scenario.violation {
                Issue.record("seed \(seed): \(violation); \(scenario.trace.joined(separator: "; "))")
            }
        }
    }
}
