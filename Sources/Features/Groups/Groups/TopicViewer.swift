package import Metadata
package import Vocabulary

/// The identity of a member, which limits its subscription pattern to the topics that it may describe.
///
/// It is not stored. After a coordinator change, each member's next heartbeat brings it again.
package struct TopicViewer: Hashable, Sendable {
    private let principal: ExactText
    private let address: String
    let mayDescribe: @Sendable (ExactText, ACLIndex) -> Bool

    /// - Parameter mayDescribe: runs in the work pool. Must be the same for the same principal and address.
    package init(
        principal: ExactText, address: String, mayDescribe: @escaping @Sendable (ExactText, ACLIndex) -> Bool
    ) {
        self.principal = principal
        self.address = address
        self.mayDescribe = mayDescribe
    }

    package static func == (a: Self, b: Self) -> Bool { a.principal == b.principal && a.address == b.address }

    package func hash(into hasher: inout Hasher) {
        hasher.combine(principal)
        hasher.combine(address)
    }
}

/// A subscription pattern as one identity sees it.
struct PatternView: Hashable, Sendable {
    let pattern: ExactText
    let viewer: TopicViewer

    init?(of member: ConsumerMember) {
        guard let pattern = member.pattern, let viewer = member.viewer else { return nil }
        self.pattern = pattern
        self.viewer = viewer
    }
}
