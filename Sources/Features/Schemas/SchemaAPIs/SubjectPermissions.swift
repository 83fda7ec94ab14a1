package import BrokerRuntime
package import Metadata
import SchemaRegistry
import Vocabulary

/// What one principal may do with subjects.
///
/// A subject is a topic resource, so ACLs for all topics cover it, as does `allow.everyone.if.no.acl.found`. Those may be
/// older than the registry, and must not open a way around the ACLs of `_schemas` or of the subject's topic.
package struct SubjectPermissions: Sendable {
    private let authorizer: any Authorizer
    private let origin: RequestOrigin
    private let acls: ACLIndex

    /// Nil if everything is allowed.
    package init?(of origin: RequestOrigin, authorizer: (any Authorizer)?, acls: ACLIndex) {
        guard let authorizer, !authorizer.isSuperUser(origin.principal) else { return nil }
        (self.authorizer, self.origin, self.acls) = (authorizer, origin, acls)
    }

    /// - Returns: nil if the access is allowed.
    func missingPermission(for access: SubjectAccess) -> Access? {
        let own = Access(access)
        guard allows(own) else { return own }
        let grant = decision(own)
        if case .allowed(let binding) = grant, !access.subject.isContext,
            binding.resourceName != ACLBinding.anyResource
        {
            return nil
        }
        let topics = access.subject.topics
        if let denied = topics.map({ Access(own.operation, topic: $0) }).first(where: { !allows($0) }) {
            return denied
        }
        let isRead = access.operation == .describe
        if isRead, !topics.isEmpty,
            topics.allSatisfy({ allows(Access(.read, topic: $0)) || allows(Access(.write, topic: $0)) })
        {
            return nil
        }
        let log = Access(isRead ? .read : .write, topic: TopicName.schemas)
        return switch decision(log) {
        case .denied: log
        case .noMatchingACL: grant == .noACLs ? log : nil
        case .allowed, .noACLs: nil
        }
    }

    private func allows(_ access: Access) -> Bool { authorizer.allows(access, for: origin, acls: acls) }

    private func decision(_ access: Access) -> ACLDecision {
        acls.decide(
            access.operation.acl, on: access.resource.type, named: access.resource.name,
            principal: origin.principal.name,
            host: origin.address)
    }
}

extension Access {
    init(_ access: SubjectAccess) {
        let operation: Operation =
            switch access.operation {
            case .describe: .describe
            case .write: .write
            case .delete: .delete
            case .configure: .alterConfigs
            }
        self.init(
            operation,
            access.subject.isContext
                ? .cluster : .topic((ACLBinding.subjectPrefix + access.subject.description).exact))
    }
}
