package import Vocabulary

/// The identity of a request's sender, in Kafka's form `type:name`.
package struct Principal: Hashable, Sendable {
    package let name: ExactText

    package init(_ name: String) { self.name = name.exact }

    package static let anonymous: Principal = Principal("User:ANONYMOUS")
}

/// An operation on a resource, which a request needs permission for (KIP-11).
package struct Access: Equatable, Sendable {
    package enum Operation: Sendable {
        case read, write, create, delete, alter, describe
        case clusterAction, describeConfigs, alterConfigs, idempotentWrite
    }

    package enum Resource: Equatable, Sendable {
        case cluster
        case topic(ExactText)
        case topicID(TopicID)
        case group(ExactText)
        case transactionalID(ExactText)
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

    package var errorIfDenied: ErrorCode {
        switch resource {
        case .cluster: .clusterAuthorizationFailed
        case .topic, .topicID: .topicAuthorizationFailed
        case .group: .groupAuthorizationFailed
        case .transactionalID: .transactionalIdAuthorizationFailed
        }
    }
}

/// Called on every data loop, for each resource of each request that arrives on a connection.
package protocol Authorizer: Sendable {
    func allows(_ access: Access, for origin: RequestOrigin) -> Bool
}
