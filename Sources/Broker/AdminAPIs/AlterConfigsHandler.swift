import BrokerRuntime
import Messages
import Metadata
import Requests
import Replicas
import Vocabulary

/// AlterConfigs (33): replaces all of a resource's values. Source: KIP-133.
struct AlterConfigsHandler: APIHandler {
    typealias Request = AlterConfigsRequest

    let loop: ControlEnvironment
    let controller: ControllerClient

    /// `route` checks each resource.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        Route(request, items: \.resources, appending: \.responses, .toBroker) {
            router.destination(for: .alterConfigs, onConfigResource: $0.resourceType, name: $0.resourceName)
        }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        response(
            request.resources.map {
                (.init(type: $0.resourceType, name: $0.resourceName), MetadataError(error))
            })
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let changes = ConfigChanges(loop: loop, controller: controller, context: reply.context)
        var replacements: [ConfigReplacement] = []
        for resource in request.resources {
            let key = ConfigChanges.Key(type: resource.resourceType, name: resource.resourceName)
            if key.isLogger {
                changes.reject(key, .invalidRequest, "Unknown resource type \(key.type)")
            } else if let target = changes.accept(
                key, values: resource.configs.map(\.value),
                setting: resource.configs.map { ($0.name, $0.value) })
            {
                replacements.append(
                    ConfigReplacement(resource: target, values: resource.configs.map { ($0.name, $0.value) }))
            }
        }
        changes.submit(
            .alterConfigs(replacements, validateOnly: request.validateOnly)
        ) {
            reply.send(Self.response($0))
        }
    }

    private static func response(_ results: [ConfigChanges.Result]) -> AlterConfigsResponse {
        var response = AlterConfigsResponse()
        response.responses = results.map { key, error in
            .init(
                errorCode: error?.code.rawValue ?? 0, errorMessage: error?.message, resourceType: key.type,
                resourceName: key.name.text)
        }
        return response
    }
}

extension AlterConfigsHandler: AuditedHandler {
    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        if request.validateOnly { return [] }
        var errors: [ConfigChanges.Key: Int16] = [:]
        for result in response.responses {
            errors[ConfigChanges.Key(type: result.resourceType, name: result.resourceName)] = result.errorCode
        }
        return request.resources.map { resource in
            ConfigChanges.audit(
                type: resource.resourceType, name: resource.resourceName,
                resource.configs.map { (.set, $0.name, $0.value) }, isReplacement: true, errors)
        }
    }
}
