import Messages
import Vocabulary

@testable import BrokerRuntime

extension AccessRule {
    /// ACLs, quotas, users and delegation tokens.
    static var security: [AccessRule] {
        var rules: [AccessRule] = []
        rules.append(
            .whole([.cluster(.describe)], DescribeAclsRequest()) { request, _ in
                (request.resourceTypeFilter, request.operation, request.permissionType) = (1, 1, 1)
            })
        rules.append(
            .whole([.cluster(.alter)], CreateAclsRequest()) { request, _ in
                var acl = CreateAclsRequest.AclCreation()
                (acl.resourceType, acl.resourceName, acl.principal) = (2, "other", "User:other")
                (acl.host, acl.operation, acl.permissionType) = ("*", 3, 3)
                request.creations = [acl]
            })
        rules.append(
            .whole([.cluster(.alter)], DeleteAclsRequest()) { request, _ in
                var filter = DeleteAclsRequest.DeleteAclsFilter()
                (filter.resourceTypeFilter, filter.resourceNameFilter) = (2, "other")
                (filter.operation, filter.permissionType) = (1, 1)
                request.filters = [filter]
            })
        rules.append(
            .whole([.cluster(.describeConfigs)], DescribeClientQuotasRequest()))
        rules.append(
            .whole([.cluster(.alterConfigs)], AlterClientQuotasRequest()) { request, _ in
                request.entries = [.init()]
            })
        rules.append(
            .whole([.cluster(.describe)], DescribeUserScramCredentialsRequest()))
        rules.append(
            .whole([.cluster(.alter)], AlterUserScramCredentialsRequest()) { request, _ in
                request.deletions = [filled(.init()) { ($0.name, $0.mechanism) = ("other", 1) }]
            })
        rules.append(
            .whole([], versions: 0...2, CreateDelegationTokenRequest()))
        rules.append(
            .whole([Access(.createTokens, .user("User:a"))], versions: 3...99, CreateDelegationTokenRequest())
            {
                request, _ in
                (request.ownerPrincipalType, request.ownerPrincipalName) = ("User", "a")
            })
        rules.append(
            .whole([], RenewDelegationTokenRequest()))
        rules.append(
            .whole([], ExpireDelegationTokenRequest()))
        rules.append(
            .listing([], shows: Access(.describeTokens, .user("User:a")), DescribeDelegationTokenRequest()) {
                request, _ in
                request.owners = nil
            } names: { response, _ in
                response.tokens.map(\.principalName)
            })
        return rules
    }
}
