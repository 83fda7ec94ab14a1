import Admin
import Configuration
import JSONValues
import Messages
import Metadata
import Vocabulary

struct ConfigEndpoints {
    let call: APICall

    func listOfTopic() throws -> JSON {
        let name = call.text("topic") ?? ""
        return try list(
            AdminRequests.topicResource, name, from: .any, about: "the configuration of topic \(name)")
    }

    func list(ofBroker id: BrokerID) throws -> JSON {
        let subject = "the configuration of broker \(id)"
        guard call.image.broker(id)?.isFenced == false else {
            throw APIError(.brokerNotAvailable, "The broker is not running.", about: subject)
        }
        return try list(AdminRequests.brokerResource, "\(id)", from: .broker(id), about: subject)
    }

    /// - Parameter type: the resource's, as in `AdminRequests`.
    func value(of config: String, _ type: Int8, _ resource: String, about subject: String) throws -> String? {
        try APIError.about(subject) { try call.admin.configs(type, resource) }.first { $0.name == config }?
            .value
    }

    private func list(_ type: Int8, _ name: String, from route: AdminRoute, about subject: String) throws
        -> JSON
    {
        let configs = try APIError.about(subject) {
            try call.admin.configs(type, name, from: route, withDocumentation: true)
        }
        return call.page(configs, key: \.name).json { config in
            let source =
                switch ConfigSource(rawValue: config.configSource) {
                case .topic: "topic"
                case .dynamicBroker: "broker"
                case .dynamicDefaultBroker: "cluster"
                case .staticBroker: "file"
                default: "default"
                }
            return [
                "name": .string(config.name), "value": .of(config.value), "source": .string(source),
                "readOnly": .bool(config.readOnly),
                "sensitive": .bool(config.isSensitive), "documentation": .of(config.documentation),
            ]
        }
    }
}
