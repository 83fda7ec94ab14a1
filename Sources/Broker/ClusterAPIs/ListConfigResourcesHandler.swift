import BrokerRuntime
import HashTreeCollections
import Messages
import Metadata
import Partitions
import Requests
import Vocabulary

/// ListConfigResources (74). Source: KIP-1142. Version 0 is the list of client metrics of KIP-714.
struct ListConfigResourcesHandler: AnyBrokerHandler {
    let loop: LoopEnvironment

    static func accesses(of request: ListConfigResourcesRequest, version: Int16) -> [Access] {
        [Access(.describeConfigs, .cluster)]
    }

    func handle(_ request: ListConfigResourcesRequest, _ reply: Reply<ListConfigResourcesResponse>) {
        var kinds: [ConfigResource.Kind] = [.clientMetrics]
        if reply.version >= 1 {
            kinds =
                request.resourceTypes.isEmpty ? [.topic, .broker, .brokerLogger, .clientMetrics, .group] : []
            for type in request.resourceTypes {
                guard let kind = ConfigResource.Kind(rawValue: type) else {
                    return reply.fail(.unsupportedVersion)
                }
                if !kinds.contains(kind) { kinds.append(kind) }
            }
        }
        var response = ListConfigResourcesResponse()
        let permissions = loop.permissions(for: reply.context)
        for kind in kinds {
            let visible = names(of: kind).filter { name in
                kind != .topic && kind != .group
                    || permissions.allows(Access(.describe, configResource: kind.rawValue, name: name))
                    || permissions.allows(Access(.describeConfigs, configResource: kind.rawValue, name: name))
            }
            response.configResources += visible.map { name in
                ListConfigResourcesResponse.ConfigResource(resourceName: name, resourceType: kind.rawValue)
            }
        }
        reply.send(response)
    }

    private func names(of kind: ConfigResource.Kind) -> [String] {
        let image = loop.topology.image
        switch kind {
        case .topic: return image.topicsByName.map(\.name)
        case .broker, .brokerLogger: return image.brokersByID.map { String($0.id.value) }
        case .clientMetrics, .group: return image.configs.keys.filter { $0.kind == kind }.sorted().map(\.name)
        }
    }
}

extension ListConfigResourcesResponse: ErrorCodeResponse {}
