import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Messages
import Metadata
import Server
import Vocabulary

/// Reads and changes dynamic configuration with DescribeConfigs and IncrementalAlterConfigs.
struct ConfigSession {
    typealias Config = DescribeConfigsResponse.DescribeConfigsResourceResult

    private let session: AdminSession

    init(_ connection: ConnectionOptions) throws {
        session = try AdminSession(connection, clientID: "needletail-config")
    }

    init(_ connection: QuorumConnectionOptions) throws {
        session =
            connection.bootstrapController == nil
            ? try AdminSession(connection.common, clientID: "needletail-config")
            : try AdminSession(connection)
    }

    /// Sorted by name.
    func describe(_ target: ConfigTarget) throws -> [Config] {
        var resource = DescribeConfigsRequest.DescribeConfigsResource()
        (resource.resourceType, resource.resourceName) = (target.resource.kind.rawValue, target.resource.name)
        resource.configurationKeys = nil
        var request = DescribeConfigsRequest()
        request.resources = [resource]
        request.includeSynonyms = true
        let response = try session.call(request, to: try destination(of: target))
        for result in response.results {
            try check(result.errorCode, result.errorMessage, target, operation: "describe-configs")
        }
        return response.results.flatMap(\.configs).sorted { $0.name < $1.name }
    }

    /// Applies all changes or none.
    /// - Parameter changes: a nil value removes the stored one.
    func alter(_ target: ConfigTarget, _ changes: [(name: String, value: String?)], validatesOnly: Bool)
        throws
    {
        var resource = IncrementalAlterConfigsRequest.AlterConfigsResource()
        (resource.resourceType, resource.resourceName) = (target.resource.kind.rawValue, target.resource.name)
        resource.configs = changes.map { change in
            var config = IncrementalAlterConfigsRequest.AlterableConfig()
            (config.name, config.value) = (change.name, change.value)
            config.configOperation = (change.value == nil ? ConfigAlteration.Operation.delete : .set).rawValue
            return config
        }
        var request = IncrementalAlterConfigsRequest()
        request.resources = [resource]
        request.validateOnly = validatesOnly
        let response = try session.call(request, to: try destination(of: target))
        for result in response.responses {
            let hint =
                result.errorCode == ErrorCode.invalidRequest.rawValue
                ? changes.lazy.compactMap { Self.hint(for: $0.name, target) }.first : nil
            try check(
                result.errorCode, result.errorMessage.map { $0 + (hint ?? "") }, target,
                operation: "alter-configs")
        }
    }

    /// Nil unless the changes concern a topic's retention. A controller listener does not serve groups.
    func retentionChange(_ target: ConfigTarget, _ changes: [(name: String, value: String?)]) throws
        -> RetentionChange?
    {
        guard case .topic(let name) = target, !session.usesControllers else { return nil }
        return try RetentionChange(of: name, changes, session)
    }

    /// A broker's own values can be read only while it runs.
    func storedConfigs(of nodeID: Int32) throws -> StoredConfigs {
        func values(_ target: ConfigTarget, _ source: ConfigSource) throws -> StoredConfigs.Values {
            StoredConfigs.Values(
                try describe(target).filter { $0.configSource == source.rawValue }.map { ($0.name, $0.value) }
            ) { first, _ in first }
        }
        let ofCluster = try values(.cluster, .dynamicDefaultBroker)
        let isRunning = session.view.brokers[BrokerID(nodeID)] != nil
        if !isRunning {
            complain("note: broker \(nodeID) is not running, so only the cluster defaults are compared")
        }
        return StoredConfigs(
            nodeID: nodeID, ofBroker: isRunning ? try values(.broker(nodeID), .dynamicBroker) : [:],
            ofCluster: ofCluster)
    }

    private func destination(of target: ConfigTarget) throws -> AdminRoute {
        guard let id = target.brokerID else { return .controller }
        let running = try session.refresh().brokers.keys.map(\.value).sorted()
        guard running.contains(id) else {
            throw Failure.failed(
                "broker \(id) is not running in this cluster; the running brokers are \(running.map(String.init).joined(separator: ", "))"
                    + (session.usesControllers ? "" : ". A controller-only node needs --bootstrap-controller")
            )
        }
        return .broker(BrokerID(id))
    }

    private func check(_ code: Int16, _ message: String?, _ target: ConfigTarget, operation: String) throws {
        guard code != 0 else { return }
        if case .topic(let name) = target { throw Failure.failed(topicProblem(name, .of(code), message)) }
        let resource = target.resource.kind == .group ? "the group" : "the cluster"
        throw Failure.failed(
            "\(target.label): \(brokerProblem(.of(code), message, needs: "\(operation) on \(resource)"))")
    }

    private static func hint(for name: String, _ target: ConfigTarget) -> String? {
        guard target.resource.kind == .broker, ConfigCatalogue.broker.reach(of: name) == .readOnly else {
            return nil
        }
        let dynamic = ConfigCatalogue.broker.definitions.values.first {
            $0.reach != .readOnly && $0.synonyms.contains { $0.name == name }
        }
        return dynamic.map { "; use \($0.name) instead" }
            ?? "; change \(name) in the configuration file and restart the broker"
    }
}
