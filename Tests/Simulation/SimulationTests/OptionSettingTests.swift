import Simulation
import Testing

struct OptionSettingTests {
    @Test(arguments: [
        "voters", "voters=0", "voters=x", "colour=red", "faults=kill,typo", "syncUs=9..1",
        "min.insync.replicas=x",
    ])
    func `an invalid setting is refused`(text: String) { #expect(OptionSetting(text) == nil) }

    @Test func `the error lists the accepted values`() {
        #expect(OptionSetting.problem(of: "topic=teired").split(separator: " ").contains("tiered,"))
    }

    @Test func `operator faults exclude other storage faults and begin with the upgrade`() throws {
        var options = SimulationOptions(seed: 1)
        for text in ["base=minimal", "voters=1", "faults=rot,kill,reformat,upgrade"] {
            try #require(OptionSetting(text)).apply(to: &options)
        }
        let fitted = Simulation(seed: 1, options: options).options
        #expect(fitted.faults.kinds == [.kill])
        #expect(fitted.faults.operations.faults == [.upgrade, .reformat])
        #expect(fitted.voters == 3)
    }
}
