import ClientRuntime
import JSONValues
import Loops
import Messages
import Metadata
import Server
import Vocabulary

struct SecurityViews {
    let call: APICall

    func users() throws -> JSON {
        var request = DescribeUserScramCredentialsRequest()
        request.users = nil
        let response = try call.kafka.call(request)
        try APIError.check(response.errorCode, response.errorMessage, about: "users")
        return call.page(response.results, key: \.user).json { user in
            let credentials = user.credentialInfos.map { info -> JSON in
                [
                    "mechanism": .string(info.mechanism == 1 ? "SCRAM-SHA-256" : "SCRAM-SHA-512"),
                    "iterations": .of(info.iterations),
                ]
            }
            return ["name": .string(user.user), "credentials": .array(credentials)]
        }
    }

    func acls() throws -> JSON {
        let isEnforced = call.host.broker.config.authorizer != nil
        var rows: [JSON] = []
        if isEnforced {
            let any: Int8 = 1
            var request = DescribeAclsRequest()
            (
                request.resourceTypeFilter, request.patternTypeFilter, request.operation,
                request.permissionType
            ) = (any, any, any, any)
            (request.resourceNameFilter, request.principalFilter, request.hostFilter) = (nil, nil, nil)
            let response = try call.kafka.call(request)
            try APIError.check(response.errorCode, response.errorMessage, about: "ACLs")
            rows = response.resources.flatMap { resource in
                resource.acls.map { acl -> JSON in
                    [
                        "principal": .string(acl.principal),
                        "resourceType": .of(ACLResourceType(rawValue: resource.resourceType)?.name),
                        "resourceName": .string(resource.resourceName),
                        "patternType": .of(ACLPatternType(rawValue: resource.patternType)?.name),
                        "operation": .of(ACLOperation(rawValue: acl.operation)?.name),
                        "permission": .of(ACLPermission(rawValue: acl.permissionType)?.name),
                        "host": .string(acl.host),
                    ]
                }
            }
        }
        return call.page(rows) { $0.members.compactMap(\.1.string).joined(separator: "\t") }.json { $0 }
            .adding(["enforced": .bool(isEnforced)])
    }

    func quotas() throws -> JSON {
        let response = try call.kafka.call(DescribeClientQuotasRequest())
        try APIError.check(response.errorCode, response.errorMessage, about: "quotas")
        let page = call.page(response.entries ?? []) { entry in
            entry.entity.map { part in part.entityName.map { "\(part.entityType)=\($0)" } ?? part.entityType }
                .joined(separator: "\t")
        }
        return page.json { entry in
            [
                "entity": .array(
                    entry.entity.map { ["type": .string($0.entityType), "name": .of($0.entityName)] }),
                "values": .object(entry.values.map { ($0.key, .number($0.value)) }),
            ]
        }
    }
}
