package import Messages

/// The responses that wait for a rebalance.
package enum GroupResponse: Sendable {
    case join(JoinGroupResponse)
    case sync(SyncGroupResponse)
}
