import Simulation
import Testing

struct LivenessTests {
    private func run(_ settings: String...) throws -> Simulation.Result {
        var options = SimulationOptions(seed: 1)
        let smallest = [
            "liveness=true", "brokers=3", "voters=3", "separateControllers=false", "faults=none",
            "actions=none", "faultyMs=0",
        ]
        for text in smallest + settings { try #require(OptionSetting(text)).apply(to: &options) }
        return Simulation(seed: 1, options: options).run()
    }

    @Test func `every kind of client makes progress in a healthy cluster`() throws {
        let result = try run("sickness=none", "sickMs=5000", "stallMaxMs=3000")
        #expect(result.failure == nil)
        #expect(ClientKind.allCases.allSatisfy { result.gaps?[$0] != nil })
    }

    @Test func `a gap above the limit fails the run`() throws {
        let result = try run("sickness=isolated", "progressOf=producer", "stallMaxMs=600")
        #expect(result.failure?.rule == "clients make progress")
    }

    @Test func `a controller is elected while all disks are slow`() throws {
        let result = try run(
            "sickness=crashWithAllDisksSlow", "sickController=true", "progressOf=producer", "sickMs=9000",
            "stallMaxMs=8000")
        #expect(result.failure == nil)
    }

    @Test func `commands run while a broker is sick`() throws {
        let result = try run(
            "sickness=isolated", "progressOf=producer", "sickMs=9000", "actions=status,maintenance",
            "adminPauseMs=100")
        #expect(result.failure == nil)
        for action in [OperatorAction.status, .maintenance] {
            #expect(result.pairs[.action(action), .fault("sick.isolated")] == 1, "\(action)")
        }
    }

    @Test func `consecutive seeds cover every sickness`() {
        let drawn = Sickness.allCases.indices.map { SimulationOptions(seed: UInt64($0)).liveness.sickness }
        #expect(drawn == Sickness.allCases)
    }
}
