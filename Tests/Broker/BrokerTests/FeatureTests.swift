import Metadata
import Replicas
import Requests
import Testing

@testable import BrokerCore
@testable import BrokerRuntime
@testable import Configuration
@testable import Partitions
@testable import Vocabulary

/// On a timer of the control loop, sends a message that a data loop counts.
private struct PulseFeature: Feature {
    private struct Pulse: LoopMessage {}

    static let intervalMs = Setting<Int64>(
        "pulse.interval.ms", 1000, in: .atLeast(1), reach: .clusterWide, "Time between pulses.")
    static var properties: [ConfigDefinition] { [intervalMs.definition] }

    let count = SharedCounter()

    init(broker: Broker) {}

    func start(on services: DataServices) {
        services.loop.registry.mailboxes.open(Pulse.self) { _ in count.add(1) }
    }

    func start(on services: ControlServices) { schedule(on: services.loop) }

    private func schedule(on loop: ControlEnvironment) {
        loop.after(ms: loop.configs[Self.intervalMs]) { [unowned loop] in
            loop.post(Mail(Pulse(), to: LoopID(0)))
            schedule(on: loop)
        }
    }

    func addMetrics(to page: inout MetricsPage, now: Moment) {
        page.counter("pulses_total", "Pulses.", count.value)
    }
}

struct FeatureTests {
    @Test(arguments: [(nil, 3), ("500", 6)])
    func `a feature brings its own property, job, message and metric`(interval: String?, pulses: Int) throws {
        let harness = try BrokerHarness(adding: [PulseFeature.self]) {
            $0.properties["pulse.interval.ms"] = interval
        }
        for _ in 0..<6 { harness.advance(milliseconds: 500) }
        var page = MetricsPage()
        for feature in harness.features.all { feature.addMetrics(to: &page, now: harness.now) }
        #expect(page.text.hasSuffix("\npulses_total \(pulses)\n"))
        #expect(throws: ConfigError.self) {
            try harness.broker.config.catalogues.broker.validate("pulse.interval.ms", "0")
        }
    }

    @Test func `the loops release their parts when they end`() throws {
        var harness = Optional(try BrokerHarness())
        harness?.advance(milliseconds: 2000)
        let isAlive = { [weak broker = harness?.broker] in broker != nil }
        #expect(isAlive())
        harness = nil
        #expect(!isAlive())
    }

    @Test func `a message reaches the receivers of its type in order`() {
        struct First: LoopMessage { let text: String }
        struct Second: LoopMessage {}
        var received: [String] = []
        let mailboxes = Mailboxes()
        mailboxes.open(First.self) { received.append("1" + $0.text) }
        mailboxes.open(Second.self) { _ in received.append("2") }
        mailboxes.open(First.self) { received.append("3" + $0.text) }
        for message: any LoopMessage in [First(text: "a"), Second()] { mailboxes.deliver(message) }
        #expect(received == ["1a", "3a", "2"])
    }
}
