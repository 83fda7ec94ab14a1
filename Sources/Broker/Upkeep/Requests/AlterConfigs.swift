import Loops
import Messages
import Metadata
import Vocabulary

/// AlterConfigs (33), which replaces all of a resource's values, and IncrementalAlterConfigs (44), which
/// changes the ones named. Source: KIP-133, KIP-339.
extension ControlLoop {
    @_optimize(none)
    func handleAlterConfigs(_ message: AlterConfigsRequest, _ request: ControlRequest) {
        var items = ConfigItems(node: broker.config.nodeID)
        var changes: [ConfigReplacement] = []
        for resource in message.resources {
            let key = ConfigItems.Key(type: resource.resourceType, name: resource.resourceName)
            if key.isLogger {
                items.refuse(key, .invalidRequest, "Unknown resource type \(key.type)")
                continue
            }
            guard let target = items.target(key, values: resource.configs.map(\.value)) else { continue }
            changes.append(
                ConfigReplacement(resource: target, values: resource.configs.map { ($0.name, $0.value) }))
        }
        let named = changes.map { ($0.resource, $0.values.map(\.name)) }
        alter(.alterConfigs(changes, validateOnly: message.validateOnly), named, items, stores: !message.validateOnly) {
            [unowned self] results in
            var response = AlterConfigsResponse()
            response.responses = results.map { result in
                var answer = AlterConfigsResponse.AlterConfigsResourceResponse()
                answer.resourceType = result.key.type
                answer.resourceName = result.key.name
                answer.errorCode = result.error?.code.rawValue ?? 0
                answer.errorMessage = result.error?.message
                return answer
            }
            reply(request.ticket, response)
        }
    }

    @_optimize(none)
    func handleIncrementalAlterConfigs(_ message: IncrementalAlterConfigsRequest, _ request: ControlRequest) {
        var items = ConfigItems(node: broker.config.nodeID)
        var changes: [ConfigAlteration] = []
        for resource in message.resources {
            let key = ConfigItems.Key(type: resource.resourceType, name: resource.resourceName)
            let operations = resource.configs.map { ConfigAlteration.Operation(rawValue: $0.configOperation) }
            if let place = operations.firstIndex(where: { $0 == nil }) {
                let operation = resource.configs[place].configOperation
                items.refuse(key, .invalidRequest, "Unknown operation type \(operation)")
                continue
            }
            if key.isLogger {
                items.refuseLevels(key, resource.configs.map { ($0.name, $0.value) })
                continue
            }
            guard let target = items.target(key, values: resource.configs.map(\.value)) else { continue }
            let named = zip(resource.configs, operations).map { ($0.name, $1!, $0.value) }
            changes.append(ConfigAlteration(resource: target, changes: named))
        }
        let named = changes.map { ($0.resource, $0.changes.filter { $0.operation != .delete }.map(\.name)) }
        alter(.incrementalAlterConfigs(changes, validateOnly: message.validateOnly), named, items, stores: !message.validateOnly) {
            [unowned self] results in
            var response = IncrementalAlterConfigsResponse()
            response.responses = results.map { result in
                var answer = IncrementalAlterConfigsResponse.AlterConfigsResourceResponse()
                answer.resourceType = result.key.type
                answer.resourceName = result.key.name
                answer.errorCode = result.error?.code.rawValue ?? 0
                answer.errorMessage = result.error?.message
                return answer
            }
            reply(request.ticket, response)
        }
    }

    /// - Parameter named: the resources, and which of their configurations get a value.
    @_optimize(none)
    private func alter(
        _ command: MetadataCommand, _ named: [(resource: ConfigResource, configs: [String])], _ items: ConfigItems,
        stores: Bool, _ answer: @escaping ([ConfigItems.Result]) -> Void
    ) {
        if named.isEmpty { return answer(items.refused) }
        submit(command) { [unowned self] in
            let results = outcome($0) { reply in
                guard case .configsAltered(let results) = reply else { return nil }
                return results.map { ConfigItems.Result(key: .init($0.resource), error: $0.error) }
            } refused: { error in
                named.map { ConfigItems.Result(key: .init($0.resource), error: error) }
            }
            let done = Set(results.filter { $0.error == nil }.map(\.key))
            for (resource, configs) in named where stores && resource.kind == .broker && done.contains(.init(resource)) {
                noteWithoutEffect(configs)
            }
            answer(items.refused + results)
        }
    }

    /// An answer without an error looks like a change that has come to pass.
    @_optimize(none)
    private func noteWithoutEffect(_ configs: [String]) {
        let kept = configs.compactMap { ConfigCatalogue.broker[$0] }.filter { $0.effect != .now }.map(\.name)
        if kept.isEmpty { return }
        log(
            .warning, "Stored configuration changes that have no effect on the running broker.",
            [("configs", Set(kept).sorted().joined(separator: ","))])
    }
}

/// The resources of a request, sorted into those that go to the controller and those that are refused right
/// away.
private struct ConfigItems {
    struct Key: Hashable {
        let type: Int8
        private let exactName: ExactText
        var name: String { exactName.text }

        init(type: Int8, name: String) {
            self.type = type
            exactName = name.exact
        }

        init(_ resource: ConfigResource) { self.init(type: resource.kind.rawValue, name: resource.name) }

        var isLogger: Bool { type == ConfigResource.Kind.brokerLogger.rawValue }
    }

    struct Result {
        let key: Key
        let error: MetadataError?
    }

    private(set) var refused: [Result] = []
    private var refusedKeys: Set<Key> = []
    private let node: BrokerID

    init(node: BrokerID) { self.node = node }

    /// Once for each resource, however often it stands in the request.
    mutating func refuse(_ key: Key, _ code: ErrorCode, _ why: String) {
        guard refusedKeys.insert(key).inserted else { return }
        refused.append(Result(key: key, error: MetadataError(code, why)))
    }

    /// - Parameter values: what it is to have. One that is too long is not even carried to the controller.
    /// - Returns: nil when it was refused.
    mutating func target(_ key: Key, values: [String?]) -> ConfigResource? {
        do throws(MetadataError) {
            for value in values { try ConfigDefinition.checkSize(of: value) }
        } catch {
            refuse(key, error.code, error.message)
            return nil
        }
        guard let kind = ConfigResource.Kind(rawValue: key.type) else {
            refuse(key, .invalidRequest, "Unknown resource type \(key.type)")
            return nil
        }
        if kind == .broker, !key.name.isEmpty, !isThisBroker(key) { return nil }
        return ConfigResource(kind, key.name)
    }

    /// Log levels are set where the broker is started (KIP-412 sets them here).
    @_optimize(none)
    mutating func refuseLevels(_ key: Key, _ levels: [(logger: String, level: String?)]) {
        guard isThisBroker(key) else { return }
        let known = ["DEBUG", "ERROR", "FATAL", "INFO", "TRACE", "WARN"]
        for (logger, level) in levels {
            if logger != "root" {
                return refuse(key, .invalidConfig, "Logger \(logger) does not exist!")
            }
            if let level, !known.contains(level) {
                return refuse(
                    key, .invalidConfig,
                    "Cannot set the log level of \(logger) to \(level) as it is not a supported log level. "
                        + "Valid log levels are \(known.joined(separator: ", "))")
            }
        }
        refuse(key, .invalidRequest, "Log levels cannot be changed while the broker runs.")
    }

    @_optimize(none)
    private mutating func isThisBroker(_ key: Key) -> Bool {
        guard let id = Int32(key.name) else {
            refuse(key, .invalidRequest, "Node id must be an integer, but it is: \(key.name)")
            return false
        }
        guard id == node.value else {
            refuse(key, .invalidRequest, "Unexpected broker id, expected \(node), but received \(key.name)")
            return false
        }
        return true
    }
}
