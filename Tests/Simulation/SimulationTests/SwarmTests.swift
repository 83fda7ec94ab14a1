import Metadata
import Testing
import Vocabulary

@testable import Simulation

struct SwarmTests {
    private static let runs: [SimulationOptions] = (UInt64(1)...1500).map {
        var options = SimulationOptions(seed: $0)
        options.fit()
        return options
    }

    @Test func `one topic can have every feature at once`() {
        let specs = Self.runs.flatMap(\.workload.topics.specs)
        #expect(
            specs.contains { $0.isTiered && $0.isValidated && $0.isQueue && $0.isTrimmed && $0.isCompacted })
    }

    @Test func `seeds combine each feature with every kind of fault and action`() {
        let features: [(SimulationOptions) -> Bool] = [
            \.store.isEnabled, \.workload.shares.isEnabled, \.usesSchemas, \.isSecured,
            \.hasSeparateControllers,
            { $0.workload.topics.specs.contains(where: \.isCompacted) }, { $0.workload.kafka.workers > 0 },
        ]
        for (index, isOn) in features.enumerated() {
            let runs = Self.runs.filter(isOn)
            #expect(Set(runs.flatMap(\.faults.kinds)) == Set(FaultOptions.Kind.allCases), "\(index)")
            #expect(Set(runs.flatMap(\.workload.topics.actions)) == Set(OperatorAction.allCases), "\(index)")
            #expect(runs.contains { !$0.faults.operations.faults.isEmpty }, "\(index)")
        }
        #expect(Set(Self.runs.flatMap(\.faults.operations.faults)) == Set(OperatorFault.allCases))
        #expect(Self.runs.contains { $0.liveness.isEnabled && $0.store.isEnabled })
    }

    @Test(arguments: [
        (["objectStore=true", "topic=tiered"], Feature.uploads), (["shares=true"], .queues),
        (["schemas=true"], .schemas),
    ])
    func `an upgrade meets each feature`(settings: [String], feature: Feature) throws {
        var options = SimulationOptions(seed: 1)
        for text in ["base=minimal", "faults=upgrade", "faultyMs=0", "loadMs=1000"] + settings {
            try #require(OptionSetting(text)).apply(to: &options)
        }
        let result = Simulation(seed: 1, options: options).run()
        #expect(result.failure == nil)
        #expect(result.options.firstVersion == .oldest)
        #expect(result.pairs[.fault("upgrade"), .feature(feature)] == 1)
    }

    @Test func `corruption reaches the ledger's topics, and is repaired`() throws {
        var options = SimulationOptions(seed: 1)
        let settings = [
            "base=minimal", "faults=rotRecords", "topic=compact", "topic=delete", "actions=none", "gapMs=150",
            "log.scrub.interval.ms=1500",
        ]
        for text in settings { try #require(OptionSetting(text)).apply(to: &options) }
        options.faults.rotting = [2]
        let simulation = Simulation(seed: 1, options: options)
        #expect(simulation.run().failure == nil)
        #expect(simulation.cluster.topics?.logs.map(\.corruptedBroker) == [2, 2])
    }

    @Test func `the guide chooses a seed that has drawn the missing pair`() throws {
        var guide = SeedGuide()
        guide.markReached(Set(guide.missing).subtracting(["schemas+newDisk"]))
        let seed = guide.choose(among: 0..<1500) { Self.runs[Int($0)] }
        let run = Self.runs[Int(try #require(seed))]
        #expect(run.usesSchemas && run.faults.operations.faults.contains(.newDisk))

        var overlaps = Overlaps()
        for activity in [Activity.feature(.schemas), .fault("newDisk"), .fault("kill")] {
            overlaps.mark(activity, at: Instant(nanoseconds: 0))
        }
        #expect(guide.newPairs(in: overlaps.pairs) == ["schemas+newDisk"])
        guide.markReached(["schemas+newDisk"])
        let next = guide.choose(among: 0..<10) { Self.runs[Int($0)] }
        #expect(next == nil)
    }

    @Test func `activities count as a pair only if they fall into the same second`() {
        var overlaps = Overlaps()
        let start = Instant(nanoseconds: 0)
        overlaps.mark(.fault("kill"), from: start, to: start.adding(milliseconds: 1500))
        overlaps.mark(.feature(.queues), at: start.adding(milliseconds: 1900))
        overlaps.mark(.action(.trim), at: start.adding(milliseconds: 2000))
        var pairs = overlaps.pairs
        pairs.add(overlaps.pairs)
        #expect(
            pairs[.fault("kill"), .feature(.queues)] == 2 && pairs[.feature(.queues), .fault("kill")] == 2)
        #expect(pairs[.fault("kill"), .action(.trim)] == 0 && pairs[.action(.trim), .action(.trim)] == 2)
    }

    @Test(arguments: [
        ([OperatorAction.drain, .status, .recreate], 4000), ([.canStop, .deleteProtected, .apply], 2000),
    ])
    func `the operator's commands run against a simulated cluster`(actions: [OperatorAction], ms: Int) throws
    {
        var options = SimulationOptions(seed: 1)
        let settings = [
            "base=minimal", "voters=1", "brokers=4", "topic=re-created",
            "actions=" + actions.map(\.rawValue).joined(separator: ","), "adminPauseMs=60", "faultyMs=\(ms)",
        ]
        for text in settings { try #require(OptionSetting(text)).apply(to: &options) }
        let result = Simulation(seed: 1, options: options).run()
        #expect(result.failure == nil)
        for action in actions {
            #expect(result.pairs[.action(action), .action(action)] == 1, "\(action)")
        }
    }
}
