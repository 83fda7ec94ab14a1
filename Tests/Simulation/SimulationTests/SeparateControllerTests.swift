import Metadata
import Testing
import Vocabulary

@testable import Simulation

struct SeparateControllerTests {
    @Test func `controller-only voters keep the guarantees through crashes, and never become brokers`() throws
    {
        var options = SimulationOptions(seed: 1)
        options.minimize()
        options.hasSeparateControllers = true
        options.faults.kinds = [.kill, .power, .stop, .isolate]
        (options.workload.clients, options.workload.kafka.clients, options.workload.kafka.produces) = (
            1, 1, true
        )
        let simulation = Simulation(seed: 1, options: options)
        let result = simulation.run()
        #expect(result.failure == nil, "\(result.failure.map(String.init(describing:)) ?? "")")
        let image = try #require(simulation.cluster.newestImage)
        #expect(image.brokersByID.map(\.id) == [4, 5, 6])
        #expect(image.nodesByID.map(\.id) == [1, 2, 3, 4, 5, 6])
    }
}
