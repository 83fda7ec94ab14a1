package import Metadata
import Vocabulary

/// Decides by the ACLs in the metadata log, like Kafka's authorizer of the same name (KIP-801).
package struct StandardAuthorizer: Authorizer {
    package let denials: DenialLog = DenialLog()
    private let superUsers: Set<Principal>
    private let allowsIfNoACL: Bool

    /// - Parameters:
    ///   - superUsers: `super.users`. No ACL restricts them.
    ///   - allowsIfNoACL: `allow.everyone.if.no.acl.found`.
    package init(superUsers: Set<Principal>, allowsIfNoACL: Bool) {
        self.superUsers = superUsers
        self.allowsIfNoACL = allowsIfNoACL
    }

    package func isSuperUser(_ principal: Principal) -> Bool { superUsers.contains(principal) }

    package func allows(_ access: Access, for origin: RequestOrigin, acls: ACLIndex) -> Bool {
        if isSuperUser(origin.principal) { return true }
        let (operation, principal) = (access.operation.acl, origin.principal.name)
        var name = access.resource.name
        switch access.resource {
        case .topicID: return false
        case .anyTopic:
            if acls.allowsAny(operation, on: .topic, principal: principal, host: origin.address) {
                return true
            }
            // Stands for the topics that only wildcard ACLs cover.
            name = ""
        default: break
        }
        switch acls.decide(
            operation, on: access.resource.type, named: name, principal: principal, host: origin.address)
        {
        case .allowed: return true
        case .denied, .noMatchingACL: return false
        case .noACLs: return allowsIfNoACL
        }
    }
}
