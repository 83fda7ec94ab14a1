package import Metadata
package import Vocabulary

/// A loop that has the cluster's metadata, and so can authorize requests.
package protocol PermissionSource: AnyObject {
    var acls: ACLIndex { get }
    func name(ofTopic id: TopicID) -> String?
    func record(_ denial: Denial, in log: DenialLog)
}

/// What the sender of one request may do, by the current ACLs of one loop. Stays on that loop.
///
/// Everything is allowed without an authorizer, and for the broker's internal requests.
package struct Permissions {
    private let authorizer: (any Authorizer)?
    private let origin: RequestOrigin
    private let apiKey: Int16
    private let source: any PermissionSource

    package init(_ context: RequestContext, authorizer: (any Authorizer)?, source: any PermissionSource) {
        self.authorizer = context.origin.kind == .local ? nil : authorizer
        (origin, apiKey) = (context.origin, context.apiKey)
        self.source = source
    }

    package var isUnrestricted: Bool { authorizer == nil }

    /// For filtering a listing, and for the first of two alternatives. Not audited.
    package func allows(_ access: Access) -> Bool {
        guard let authorizer else { return true }
        return resolved(access).map { authorizer.allows($0, for: origin, acls: source.acls) } ?? false
    }

    /// The error for a resource that the request names. A denial is audited.
    ///
    /// An unknown topic id is an error too: a loop or broker with newer metadata could know the topic.
    /// - Returns: nil if the access is allowed.
    package func denial(of access: Access) -> ErrorCode? {
        guard let authorizer else { return nil }
        if access.alternative.map(allows) == true { return nil }
        guard let access = resolved(access) else { return .unknownTopicId }
        if authorizer.allows(access, for: origin, acls: source.acls) { return nil }
        source.record(Denial(of: access, to: origin, apiKey: apiKey), in: authorizer.denials)
        return access.errorIfDenied
    }

    /// The error for the first access that is denied.
    package func denial(ofAny accesses: [Access]) -> ErrorCode? {
        for access in accesses { if let error = denial(of: access) { return error } }
        return nil
    }

    /// Whether another broker sent the request for itself. It may read any topic, as a follower could.
    package var isFromBroker: Bool {
        guard origin.kind == .peer else { return false }
        if case .forwarded = origin.proof { return false }
        return allows(.clusterAction)
    }

    /// `allows` for the work pool, which brings its own copy of the ACLs. Topics must be given by name.
    /// Nil if everything is allowed.
    package var detached: (@Sendable (Access, ACLIndex) -> Bool)? {
        guard let authorizer else { return nil }
        return { [origin] access, acls in authorizer.allows(access, for: origin, acls: acls) }
    }

    package func redactor(for image: ClusterImage) -> TopicRedactor {
        TopicRedactor(image, mayDescribe: isUnrestricted ? nil : { allows(Access(.describe, topic: $0)) })
    }

    /// The authorized-operations field of a response: one bit for each operation code (KIP-430).
    package func operations(on resource: Access.Resource) -> Int32 {
        Self.operations(of: resource.type).reduce(0) { bits, operation in
            allows(Access(operation, resource)) ? bits | 1 << Int32(operation.rawValue) : bits
        }
    }

    /// Only a principal that may describe the cluster learns them.
    package var clusterOperations: Int32 {
        allows(Access(.describe, .cluster)) ? operations(on: .cluster) : 0
    }

    private static func operations(of type: ACLResourceType) -> [Access.Operation] {
        switch type {
        case .topic: [.read, .write, .create, .delete, .alter, .describe, .describeConfigs, .alterConfigs]
        case .group: [.read, .delete, .describe, .describeConfigs, .alterConfigs]
        case .cluster:
            [.create, .alter, .describe, .clusterAction, .describeConfigs, .alterConfigs, .idempotentWrite]
        case .transactionalID: [.write, .describe, .twoPhaseCommit]
        case .delegationToken: [.describe]
        case .user: [.createTokens, .describeTokens]
        }
    }

    private func resolved(_ access: Access) -> Access? {
        guard case .topicID(let id) = access.resource else { return access }
        return source.name(ofTopic: id).map { Access(access.operation, topic: $0) }
    }
}
