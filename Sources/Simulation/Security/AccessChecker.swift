import Metadata
import Partitions
import Vocabulary

/// Checks that nobody reads or writes the guarded topic without permission.
///
/// A broker decides by the ACLs that it has applied. So a request may succeed only if its broker had the ACL at some
/// time after the request was sent, and a fetch may return only records that were sent before the broker lost it.
final class AccessChecker {
    static let topic: String = "guarded"
    /// Exists before the topic does, so that `allow.everyone.if.no.acl.found` never applies to it.
    static let baseACL: ACLBinding = acl(.admin, .all)

    private static let rule: String = "only permitted principals read and write"

    private struct Key: Hashable {
        let broker: Int
        let operation: ACLOperation
    }

    private let world: World
    /// When each broker stopped permitting the tenant's operation. `distantFuture` while it permits it.
    private var permittedUntil: [Key: Instant] = [:]
    private var seenOffsets: [Int: Offset] = [:]
    private var deniedValues: Set<Int64> = []
    private var storedValues: Set<Int64> = []
    private(set) var coverage: AccessCoverage = AccessCoverage()

    init(world: World) { self.world = world }

    static func acl(_ user: SimulatedUser, _ operation: ACLOperation) -> ACLBinding {
        ACLBinding(
            resourceType: .topic, resourceName: topic.exact, patternType: .literal,
            principal: user.principal.exact, host: ACLBinding.anyHost, operation: operation,
            permission: .allow)
    }

    /// A record's value tells when it was sent, and whether by the stranger.
    func nextValue(for user: SimulatedUser) -> Int64 {
        2 * world.now.nanoseconds + (user == .stranger ? 1 : 0)
    }

    /// Must be called after each turn of a broker.
    func observe(_ node: SimulatedNode) {
        guard let image = node.topology?.image,
            seenOffsets.updateValue(image.lastOffset, forKey: node.number) != image.lastOffset
        else { return }
        for operation in [ACLOperation.read, .write] {
            let key = Key(broker: node.number, operation: operation)
            if image.acls.contains(Self.acl(.tenant, operation)) {
                permittedUntil[key] = .distantFuture
            } else if permittedUntil[key] == .distantFuture {
                permittedUntil[key] = world.now
                coverage.revocations += 1
            }
        }
    }

    func produced(_ value: Int64, by user: SimulatedUser, at server: HostID, sentAt: Instant, error: Int16) {
        if error == ErrorCode.topicAuthorizationFailed.rawValue {
            coverage.deniedWrites += 1
            deniedValues.insert(value)
            if storedValues.contains(value) { world.fail(Self.rule, "the denied record \(value) was stored") }
        } else if error == 0 {
            coverage.allowedWrites += 1
            require(.write, by: user, at: server, since: sentAt, "a write was acknowledged")
        }
    }

    func fetched(_ values: [Int64], by user: SimulatedUser, at server: HostID, sentAt: Instant, error: Int16)
    {
        if error == ErrorCode.topicAuthorizationFailed.rawValue { coverage.deniedReads += 1 }
        if error == 0 || !values.isEmpty {
            if user == .tenant { coverage.allowedReads += 1 }
            let newest = Instant(nanoseconds: (values.max() ?? 0) / 2)
            require(.read, by: user, at: server, since: max(sentAt, newest), "a fetch succeeded")
        }
        for value in values {
            storedValues.insert(value)
            if !value.isMultiple(of: 2) { world.fail(Self.rule, "the stranger's record \(value) was stored") }
            if deniedValues.contains(value) { world.fail(Self.rule, "the denied record \(value) was stored") }
        }
    }

    private func require(
        _ operation: ACLOperation, by user: SimulatedUser, at server: HostID, since: Instant, _ event: String
    ) {
        if user == .admin { return }
        let until = user == .tenant ? permittedUntil[Key(broker: server.number, operation: operation)] : nil
        if let until, until >= since { return }
        world.fail(
            Self.rule,
            "\(event) for \(user.principal) on broker \(server.number), which "
                + (until.map { "has denied \(operation.name) for \((world.now - $0) / 1000) us" }
                    ?? "never allowed \(operation.name)"))
    }
}

/// What the clients of the guarded topic went through in one run.
package struct AccessCoverage: Equatable, Sendable {
    package var allowedReads: Int = 0
    package var deniedReads: Int = 0
    package var allowedWrites: Int = 0
    package var deniedWrites: Int = 0
    /// Counted once for each broker that applied one.
    package var revocations: Int = 0
}
