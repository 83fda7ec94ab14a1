package import BrokerRuntime
package import Configuration
package import Metadata
package import Quorum
import Replicas
package import Requests
package import Vocabulary

/// Everything that one feature adds to a broker. There is one instance per broker, which holds the state that its loops
/// share. Only the initializer is required.
package protocol Feature: Sendable {
    static var properties: [ConfigDefinition] { get }
    /// Checks of the properties beyond their types and ranges.
    static var configRules: (any ConfigRules.Type)? { get }
    /// Handlers are created after all features have started on the loop.
    static var apis: [API] { get }
    init(broker: Broker)
    /// Called on each data loop's thread. Register parts, mailboxes and services with `services.loop.registry`.
    func start(on services: DataServices)
    /// Called before the broker has registered. Timers and services run only once its logs are open.
    func start(on services: ControlServices)
    /// Called on another thread, at each scrape of `/metrics`.
    func addMetrics(to page: inout MetricsPage, now: Moment)
    /// What `cluster status` reports for this broker. Any problem makes that command fail.
    func problems(on loop: LoopEnvironment) -> [StatusProblem]
}

/// `cluster status` shows equal messages of several brokers once.
package typealias StatusProblem = (code: String, message: String, remedy: String)

extension Feature {
    package static var properties: [ConfigDefinition] { [] }
    package static var configRules: (any ConfigRules.Type)? { nil }
    package static var apis: [API] { [] }
    package func start(on services: DataServices) {}
    package func start(on services: ControlServices) {}
    package func addMetrics(to page: inout MetricsPage, now: Moment) {}
    package func problems(on loop: LoopEnvironment) -> [StatusProblem] { [] }
}

/// The features of one broker, in the order in which they start.
package struct Features: Sendable {
    package let broker: Broker
    package let all: [any Feature]

    package init(_ types: [any Feature.Type], broker: Broker) {
        (self.broker, all) = (broker, types.map { $0.init(broker: broker) })
    }

    package subscript<Wanted: Feature>(type: Wanted.Type) -> Wanted {
        for case let feature as Wanted in all { return feature }
        invariantFailed("\(type) is not in the list of features")
    }

    private var apis: [API] { all.flatMap { type(of: $0).apis } }

    /// Sorted by API key.
    package var servedAPIs: [ServedAPI] { apis.map(\.served).sorted { $0.key < $1.key } }

    func start(on services: DataServices) {
        for feature in all { feature.start(on: services) }
        for api in apis { api.onDataLoop(services) }
    }

    func start(on services: ControlServices) {
        for feature in all { feature.start(on: services) }
        let handlers = LocalHandlers(
            responder: Responder(turn: services.loop.turn, catalogues: broker.config.catalogues))
        for api in apis { api.onControlLoop?(services, handlers) }
        services.loop.registry.mailboxes.open(RoutedRequest.self, receive: handlers.execute)
    }

    package func handlers(for member: QuorumMember, turn: LoopTurn) -> LocalHandlers {
        let handlers = LocalHandlers(responder: Responder(turn: turn, catalogues: broker.config.catalogues))
        for api in apis { api.onQuorumLoop?(member, handlers) }
        return handlers
    }
}
