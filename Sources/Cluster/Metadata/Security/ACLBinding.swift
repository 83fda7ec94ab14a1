package import Vocabulary

// The raw values are Kafka's wire codes, and are also stored in the metadata log. The codes for "unknown", "any"
// and "match" exist only in filters, so they have no case.

package enum ACLResourceType: Int8, CaseIterable, Sendable {
    case topic = 2
    case group, cluster, transactionalID, delegationToken, user

    /// As Kafka's tools print it.
    package var name: String {
        switch self {
        case .topic: "TOPIC"
        case .group: "GROUP"
        case .cluster: "CLUSTER"
        case .transactionalID: "TRANSACTIONAL_ID"
        case .delegationToken: "DELEGATION_TOKEN"
        case .user: "USER"
        }
    }
}

package enum ACLPatternType: Int8, CaseIterable, Sendable {
    case literal = 3
    case prefixed

    package var name: String { self == .literal ? "LITERAL" : "PREFIXED" }
}

package enum ACLOperation: Int8, CaseIterable, Sendable {
    case all = 2
    case read, write, create, delete, alter, describe, clusterAction, describeConfigs, alterConfigs
    case idempotentWrite, createTokens, describeTokens, twoPhaseCommit

    package var name: String {
        switch self {
        case .all: "ALL"
        case .read: "READ"
        case .write: "WRITE"
        case .create: "CREATE"
        case .delete: "DELETE"
        case .alter: "ALTER"
        case .describe: "DESCRIBE"
        case .clusterAction: "CLUSTER_ACTION"
        case .describeConfigs: "DESCRIBE_CONFIGS"
        case .alterConfigs: "ALTER_CONFIGS"
        case .idempotentWrite: "IDEMPOTENT_WRITE"
        case .createTokens: "CREATE_TOKENS"
        case .describeTokens: "DESCRIBE_TOKENS"
        case .twoPhaseCommit: "TWO_PHASE_COMMIT"
        }
    }

    /// Whether allowing this operation also allows `other`. A denial implies nothing.
    func implies(_ other: ACLOperation) -> Bool {
        switch self {
        case .read, .write, .delete, .alter: other == .describe
        case .alterConfigs: other == .describeConfigs
        default: false
        }
    }
}

package enum ACLPermission: Int8, CaseIterable, Sendable {
    case deny = 2
    case allow

    package var name: String { self == .deny ? "DENY" : "ALLOW" }
}

/// One ACL: a principal on a host is allowed or denied an operation on the resources that match a pattern.
package struct ACLBinding: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The name of the only resource of type `cluster`.
    package static let clusterName: ExactText = "kafka-cluster"
    /// As a literal name, matches every resource of the type.
    package static let anyResource: ExactText = "*"
    package static let anyPrincipal: ExactText = "User:*"
    /// A registry subject is a topic resource with this prefix, which no topic's name can have. Kafka's tools
    /// would fail on a new resource type.
    package static let subjectPrefix: String = "/subjects/"
    package static let anyHost: String = "*"

    package var resourceType: ACLResourceType
    package var resourceName: ExactText
    package var patternType: ACLPatternType
    package var principal: ExactText
    /// As the administrator spelled it.
    package var host: String
    package var operation: ACLOperation
    package var permission: ACLPermission

    package init(
        resourceType: ACLResourceType, resourceName: ExactText, patternType: ACLPatternType,
        principal: ExactText, host: String, operation: ACLOperation, permission: ACLPermission
    ) {
        self.resourceType = resourceType
        self.resourceName = resourceName
        self.patternType = patternType
        self.principal = principal
        self.host = host
        self.operation = operation
        self.permission = permission
    }

    package var description: String {
        "\(permission.name) \(principal) from \(host) \(operation.name) on "
            + "\(resourceType.name):\(patternType.name):\(resourceName)"
    }

    /// Whether the pattern matches the resource of this type that has the given name.
    package func covers(resourceNamed name: ExactText) -> Bool {
        switch patternType {
        case .literal: resourceName == name || resourceName == Self.anyResource
        case .prefixed: name.hasPrefix(resourceName.text)
        }
    }

    package static func == (a: Self, b: Self) -> Bool {
        a.resourceType == b.resourceType && a.patternType == b.patternType && a.operation == b.operation
            && a.permission == b.permission && a.resourceName == b.resourceName && a.principal == b.principal
            && a.host.exact == b.host.exact
    }

    package func hash(into hasher: inout Hasher) {
        hasher.combine(resourceType)
        hasher.combine(patternType)
        hasher.combine(operation)
        hasher.combine(permission)
        // Without the lengths, moving bytes from one name to the next would keep the hash.
        for text in [resourceName, principal, host.exact] {
            hasher.combine(text.text.utf8.count)
            hasher.combine(text)
        }
    }

    /// By resource pattern first, so that the ACLs of one pattern are adjacent.
    package static func < (a: Self, b: Self) -> Bool {
        if a.resourceType != b.resourceType { return a.resourceType.rawValue < b.resourceType.rawValue }
        if a.resourceName != b.resourceName { return a.resourceName < b.resourceName }
        if a.patternType != b.patternType { return a.patternType.rawValue < b.patternType.rawValue }
        if a.principal != b.principal { return a.principal < b.principal }
        if a.host.exact != b.host.exact { return a.host.exact < b.host.exact }
        if a.operation != b.operation { return a.operation.rawValue < b.operation.rawValue }
        return a.permission.rawValue < b.permission.rawValue
    }
}

/// What the ACLs say about one operation on one resource.
package enum ACLDecision: Equatable, Sendable {
    case allowed(by: ACLBinding)
    case denied(by: ACLBinding)
    /// The resource has ACLs, but none for this principal, host and operation.
    case noMatchingACL
    /// No pattern matches the resource, so `allow.everyone.if.no.acl.found` decides.
    case noACLs
}
