import ArgumentParser
import Assembly
import Configuration
import JSONValues
import Metadata
import Vocabulary

/// The resource whose configuration a command reads or changes.
enum ConfigTarget {
    case broker(Int32)
    case cluster
    case topic(String)
    case group(String)
    case loggers(Int32)

    var resource: ConfigResource {
        switch self {
        case .broker(let id): .broker(BrokerID(id))
        case .cluster: .brokerDefault
        case .topic(let name): .topic(name)
        case .group(let name): ConfigResource(.group, name)
        case .loggers(let id): ConfigResource(.brokerLogger, String(id))
        }
    }

    /// The broker that must receive the request; nil if any can.
    var brokerID: Int32? {
        switch self {
        case .broker(let id), .loggers(let id): id
        case .cluster, .topic, .group: nil
        }
    }

    /// Nil for loggers, which only the broker knows.
    var catalogue: ConfigCatalogue? {
        switch self {
        case .broker, .cluster: .broker
        case .topic: .topic
        case .group: .group
        case .loggers: nil
        }
    }

    var type: String {
        switch self {
        case .broker: "broker"
        case .cluster: "cluster"
        case .topic: "topic"
        case .group: "group"
        case .loggers: "loggers"
        }
    }

    /// `broker 1`, for messages.
    var label: String {
        if case .loggers(let id) = self { return "loggers of broker \(id)" }
        return resource.name.isEmpty ? type : "\(type) \(resource.name)"
    }

    var jsonFields: [(String, JSON)] {
        [("type", .string(type)), ("name", resource.name.isEmpty ? .null : .string(resource.name))]
    }

    /// An unknown name may be a misspelled password.
    func isSecret(_ name: String) -> Bool { catalogue.map { $0[name]?.isSensitive ?? true } ?? false }
}

struct ConfigTargetOptions: ParsableArguments {
    @Option(help: ArgumentHelp("One broker.", valueName: "id")) var broker: Int32?
    @Flag(help: "The defaults for all brokers.") var cluster: Bool = false
    @Option(help: ArgumentHelp("A topic.", valueName: "name")) var topic: String?
    @Option(help: ArgumentHelp("A consumer group. It need not exist yet.", valueName: "name")) package
        var group: String?
    @Option(help: ArgumentHelp("The log levels of a broker, until it restarts.", valueName: "id"))
    var loggers: Int32?

    private var chosen: [ConfigTarget] {
        let all: [ConfigTarget?] = [
            broker.map { .broker($0) }, cluster ? .cluster : nil, topic.map { .topic($0) },
            group.map { .group($0) }, loggers.map { .loggers($0) },
        ]
        return all.compactMap { $0 }
    }

    var target: ConfigTarget { chosen[0] }

    func validate() throws {
        if chosen.count != 1 {
            throw ValidationError(
                "Specify exactly one of --broker, --cluster, --topic, --group and --loggers.")
        }
        guard let name = topic ?? group else { return }
        if name.isEmpty || name.utf8.count > Int16.max {
            throw ValidationError("The name must have 1 to \(Int16.max) bytes.")
        }
    }
}
