import HashTreeCollections
import Messages
import Metadata
import Vocabulary
import Wire

/// Creates the guarded topic, and keeps granting and revoking the tenant's permissions on it.
final class ACLAdmin: ClientDriver {
    /// Grants everything, and revokes no more.
    var isGenerous: Bool = false
    private unowned let cluster: Cluster
    private let replicas: Int

    private var world: World { cluster.world }

    init(cluster: Cluster, replicas: Int) {
        self.cluster = cluster
        self.replicas = replicas
    }

    var pauseMs: Int { cluster.newestImage?.topicIDs[AccessChecker.topic] == nil ? 30 : 250 }

    func act(as client: KafkaClient) {
        let servers = client.servers.filter(client.isConnected)
        guard let server = servers.randomElement(using: &world.workload), let image = cluster.newestImage
        else { return }
        // The responses do not matter: the checker sees what each broker has applied.
        func send(_ request: some RequestMessage, version: Int16) {
            client.ask(request, version: version, at: server, patienceMs: 1500) { _ in }
        }
        guard image.acls.contains(AccessChecker.baseACL) else {
            // An ACL on the cluster takes CLUSTER_ACTION away from the tenant and the stranger.
            var clusterACL = AccessChecker.acl(.app, .all)
            (clusterACL.resourceType, clusterACL.resourceName) = (.cluster, ACLBinding.clusterName)
            return send(Self.creation(of: [clusterACL, AccessChecker.baseACL]), version: 3)
        }
        guard image.topicIDs[AccessChecker.topic] != nil else { return send(topicCreation, version: 7) }
        let acl = AccessChecker.acl(.tenant, world.workload.once(in: 2) ? .read : .write)
        if !image.acls.contains(acl) {
            world.note(.world, "granting", text: acl.description)
            send(Self.creation(of: [acl]), version: 3)
        } else if !isGenerous, acl.operation == .read || world.workload.once(in: 2) {
            world.note(.world, "revoking", text: acl.description)
            send(Self.deletion(of: acl), version: 3)
        }
    }

    private var topicCreation: CreateTopicsRequest {
        TopicAdmin(cluster: cluster, replicas: replicas...replicas)
            .creation(of: AccessChecker.topic, partitions: 1, configs: [])
    }

    private static func creation(of acls: [ACLBinding]) -> CreateAclsRequest {
        var request = CreateAclsRequest()
        request.creations = acls.map { acl in
            .init(
                resourceType: acl.resourceType.rawValue, resourceName: acl.resourceName.text,
                resourcePatternType: acl.patternType.rawValue, principal: acl.principal.text, host: acl.host,
                operation: acl.operation.rawValue, permissionType: acl.permission.rawValue)
        }
        return request
    }

    private static func deletion(of acl: ACLBinding) -> DeleteAclsRequest {
        let filter = DeleteAclsRequest.DeleteAclsFilter(
            resourceTypeFilter: acl.resourceType.rawValue, resourceNameFilter: acl.resourceName.text,
            patternTypeFilter: acl.patternType.rawValue, principalFilter: acl.principal.text,
            hostFilter: acl.host, operation: acl.operation.rawValue, permissionType: acl.permission.rawValue)
        return DeleteAclsRequest(filters: [filter])
    }
}
