package import Loops
package import Messages
import Metadata
package import Requests
package import Upkeep
package import Vocabulary

/// AlterConfigs (33): replaces all of a resource's values. Source: KIP-133.
package final class AlterConfigsHandler: APIHandler {
    private let loop: ControlEnvironment
    private let controller: ControllerClient

    package init(loop: ControlEnvironment, controller: ControllerClient) {
        self.loop = loop
        self.controller = controller
    }

    package static func accesses(of request: AlterConfigsRequest, version: Int16) -> [Access] {
        request.resources.map {
            Access(.alterConfigs, configResource: $0.resourceType, name: $0.resourceName)
        }
    }

    package static func route(_ request: AlterConfigsRequest, with router: Router) -> Route<
        AlterConfigsRequest
    > {
        Route(request, items: \.resources, appending: \.responses, .toBroker) {
            router.owner(ofConfigResource: $0.resourceType, name: $0.resourceName)
        }
    }

    package static func errorResponse(to request: AlterConfigsRequest, _ error: ErrorCode, version: Int16)
        -> AlterConfigsResponse
    {
        response(
            request.resources.map {
                (.init(type: $0.resourceType, name: $0.resourceName), MetadataError(error))
            })
    }

    package func handle(_ request: AlterConfigsRequest, _ reply: Reply<AlterConfigsResponse>) {
        let changes = ConfigChanges(loop: loop, controller: controller)
        var replacements: [ConfigReplacement] = []
        for resource in request.resources {
            let key = ConfigChanges.Key(type: resource.resourceType, name: resource.resourceName)
            if key.isLogger {
                changes.reject(key, .invalidRequest, "Unknown resource type \(key.type)")
            } else if let target = changes.accept(
                key, values: resource.configs.map(\.value), setting: resource.configs.map(\.name))
            {
                replacements.append(
                    ConfigReplacement(resource: target, values: resource.configs.map { ($0.name, $0.value) }))
            }
        }
        changes.submit(
            .alterConfigs(replacements, validateOnly: request.validateOnly),
            isValidation: request.validateOnly
        ) {
            reply.send(Self.response($0))
        }
    }

    private static func response(_ results: [ConfigChanges.Result]) -> AlterConfigsResponse {
        var response = AlterConfigsResponse()
        response.responses = results.map { key, error in
            var result = AlterConfigsResponse.AlterConfigsResourceResponse()
            (result.resourceType, result.resourceName) = (key.type, key.name.text)
            (result.errorCode, result.errorMessage) = (error?.code.rawValue ?? 0, error?.message)
            return result
        }
        return response
    }
}
