package import BrokerRuntime
import Metadata
import Partitions
package import Vocabulary

/// Remembers allowed accesses for Produce and Fetch, so that their cost does not depend on the ACLs.
///
/// The table is direct-mapped: a lookup hashes no name, and closed connections need no cleanup. An entry is valid for
/// one origin and one generation of the ACLs. Denials are not cached, because each is audited.
package final class GrantCache {
    private struct Grant {
        /// Retained, so that no other origin can get its address.
        let origin: RequestOrigin
        let generation: UInt64
        let access: Access
    }

    private static let indexBits: UInt64 = 12

    private let loop: LoopEnvironment
    /// Empty until the first check.
    private var grants: [Grant?] = []

    package init(loop: LoopEnvironment) { self.loop = loop }

    /// Like `Permissions.denial(of:)`. Call it only if the loop has an authorizer.
    /// - Parameter topic: the id of the topic in `access`, if it has one. It only chooses the slot.
    package func denial(of access: Access, topic: TopicID = .zero, for context: RequestContext) -> ErrorCode?
    {
        if grants.isEmpty { grants = Array(repeating: nil, count: 1 << Int(Self.indexBits)) }
        let key = (context.origin.connection?.number ?? 0) &+ topic.low
        // Fibonacci hashing spreads consecutive connection numbers evenly.
        let index = Int((key &* 0x9E37_79B9_7F4A_7C15) >> (64 - Self.indexBits))
        let generation = Canary.keepsRevokedGrants.isChosen ? 0 : loop.topology.image.acls.generation
        if let grant = grants[index], grant.origin === context.origin, grant.generation == generation,
            grant.access == access
        {
            return nil
        }
        if let error = loop.permissions(for: context).denial(of: access) { return error }
        grants[index] = Grant(origin: context.origin, generation: generation, access: access)
        return nil
    }
}
