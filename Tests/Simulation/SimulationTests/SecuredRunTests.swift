import Simulation
import Testing

struct SecuredRunTests {
    private func run(isBalanced: Bool) -> Simulation.Result {
        var options = SimulationOptions(seed: 1)
        options.minimize()
        (options.isSecured, options.workload.kafka.isBalanced) = (true, isBalanced)
        (options.workload.kafka.clients, options.faultyMs) = (1, 6000)
        return Simulation(seed: 1, options: options).run()
    }

    @Test(arguments: [false, true])
    func `only permitted principals read and write while ACLs change`(isBalanced: Bool) throws {
        let result = run(isBalanced: isBalanced)
        #expect(result.failure == nil, "\(result.trace.joined(separator: "\n"))")
        let access = try #require(result.access)
        #expect(access.allowedReads > 0 && access.allowedWrites > 0 && access.revocations > 0)
        #expect(access.deniedReads > 0 && access.deniedWrites > 0)
    }
}
