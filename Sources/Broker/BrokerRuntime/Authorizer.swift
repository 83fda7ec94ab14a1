package import Metadata
package import Vocabulary

/// The identity of a request's sender, in Kafka's form `type:name`.
package struct Principal: Hashable, Sendable {
    package let name: ExactText

    package init(_ name: String) { self.name = name.exact }

    package static let anonymous: Principal = Principal("User:ANONYMOUS")

    /// What to do about a broker that was refused under this principal. Anyone can be anonymous, so that principal
    /// must not become a super user.
    package var brokerRemedy: String {
        self == .anonymous
            ? "brokers must authenticate: give this listener SASL, or SSL with ssl.client.auth=required"
            : "if it is a broker, add it to super.users"
    }
}

/// An operation on a resource, which a request needs permission for (KIP-11).
package struct Access: Hashable, Sendable {
    /// The raw values are Kafka's codes.
    package enum Operation: Int8, Sendable {
        case read = 3
        case write, create, delete, alter, describe
        case clusterAction, describeConfigs, alterConfigs, idempotentWrite
        case createTokens, describeTokens, twoPhaseCommit

        package var acl: ACLOperation { ACLOperation(rawValue: rawValue)! }
    }

    package enum Resource: Hashable, Sendable {
        case cluster
        case topic(ExactText)
        /// `Permissions` resolves it to the topic's name, so an authorizer never sees it.
        case topicID(TopicID)
        /// At least one topic, whether it exists or not (KIP-679).
        case anyTopic
        case group(ExactText)
        case transactionalID(ExactText)
        /// By token id.
        case delegationToken(ExactText)
        /// By principal, such as `User:alice` (KIP-373).
        case user(ExactText)

        package init(_ type: ACLResourceType, named name: ExactText) {
            switch type {
            case .cluster: self = .cluster
            case .topic: self = .topic(name)
            case .group: self = .group(name)
            case .transactionalID: self = .transactionalID(name)
            case .delegationToken: self = .delegationToken(name)
            case .user: self = .user(name)
            }
        }

        package var type: ACLResourceType {
            switch self {
            case .cluster: .cluster
            case .topic, .topicID, .anyTopic: .topic
            case .group: .group
            case .transactionalID: .transactionalID
            case .delegationToken: .delegationToken
            case .user: .user
            }
        }

        package var name: ExactText {
            switch self {
            case .cluster: ACLBinding.clusterName
            case .topicID(let id): id.description.exact
            case .anyTopic: ACLBinding.anyResource
            case .topic(let name), .group(let name), .transactionalID(let name), .delegationToken(let name),
                .user(let name):
                name
            }
        }
    }

    package let operation: Operation
    package let resource: Resource

    package init(_ operation: Operation, _ resource: Resource) {
        self.operation = operation
        self.resource = resource
    }

    /// Newer versions of several APIs identify a topic by its id, and leave the name empty.
    package init(_ operation: Operation, topic name: String, id: TopicID = .zero) {
        self.init(operation, id == .zero ? .topic(name.exact) : .topicID(id))
    }

    package init(_ operation: Operation, group: String) { self.init(operation, .group(group.exact)) }

    package init(_ operation: Operation, transactionalID: String) {
        self.init(operation, .transactionalID(transactionalID.exact))
    }

    /// What brokers need for the requests that they send each other.
    package static let clusterAction: Access = Access(.clusterAction, .cluster)

    /// An access that also permits this one, even if an ACL denies this one.
    package var alternative: Access? {
        switch (operation, resource.type) {
        case (.create, .topic), (.delete, .topic): Access(operation, .cluster)
        case (.idempotentWrite, .cluster): Access(.write, .anyTopic)
        default: nil
        }
    }

    package var errorIfDenied: ErrorCode {
        switch resource {
        case .cluster: .clusterAuthorizationFailed
        case .topic, .topicID, .anyTopic: .topicAuthorizationFailed
        case .group: .groupAuthorizationFailed
        case .transactionalID: .transactionalIdAuthorizationFailed
        case .delegationToken, .user: .delegationTokenAuthorizationFailed
        }
    }
}

/// Decides accesses, on all loops of one broker. Handlers use it through `Permissions`.
package protocol Authorizer: Sendable {
    var denials: DenialLog { get }

    /// Whether the principal may do everything, whatever the ACLs say.
    func isSuperUser(_ principal: Principal) -> Bool

    /// The result is cached for as long as `acls.generation` and the origin stay the same.
    func allows(_ access: Access, for origin: RequestOrigin, acls: ACLIndex) -> Bool
}
