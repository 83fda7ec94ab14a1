package import Vocabulary

/// Selects ACLs to describe or delete (KIP-140, KIP-290). A nil field matches everything.
package struct ACLFilter: Hashable, Sendable {
    /// How `resourceName` is compared. The raw values are Kafka's.
    package enum Pattern: Int8, Sendable {
        /// Patterns of either type with exactly that name.
        case any = 1
        /// Every pattern that covers the resource of that name.
        case match
        case literal, prefixed
    }

    package var resourceType: ACLResourceType?
    package var resourceName: ExactText?
    package var pattern: Pattern = .any
    package var principal: ExactText?
    /// Compared as spelled, so that each of two spellings of one address can be deleted.
    package var host: ExactText?
    package var operation: ACLOperation?
    package var permission: ACLPermission?

    package init() {}

    package func matches(_ acl: ACLBinding) -> Bool {
        if let resourceType, resourceType != acl.resourceType { return false }
        if let operation, operation != acl.operation { return false }
        if let permission, permission != acl.permission { return false }
        if let patternType, patternType != acl.patternType { return false }
        if let principal, principal != acl.principal { return false }
        if let host, host != acl.host.exact { return false }
        guard let resourceName else { return true }
        return pattern == .match ? acl.covers(resourceNamed: resourceName) : resourceName == acl.resourceName
    }

    /// The only ACL that can match, if every field is given.
    var onlyMatch: ACLBinding? {
        guard let resourceType, let resourceName, let patternType, let principal, let host, let operation,
            let permission
        else { return nil }
        return ACLBinding(
            resourceType: resourceType, resourceName: resourceName, patternType: patternType,
            principal: principal, host: host.text, operation: operation, permission: permission)
    }

    private var patternType: ACLPatternType? { ACLPatternType(rawValue: pattern.rawValue) }
}
