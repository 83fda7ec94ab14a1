import HashTreeCollections
package import Messages
import Metadata
import Vocabulary

/// What operators ask.
extension GroupShard {
    package func describe(_ id: String, version: Int16) -> DescribeGroupsResponse.DescribedGroup {
        if let group = groups[id] { return group.described() }
        var none = DescribeGroupsResponse.DescribedGroup()
        none.groupId = id
        none.groupState = "Dead"
        let isOther = consumerGroups[id] != nil || shares.contains(id)
        if version >= 6 {
            none.errorCode = ErrorCode.groupIdNotFound.rawValue
            none.errorMessage = isOther ? "Group \(id) is not a classic group." : "Group \(id) not found."
        }
        return none
    }

    package var count: Int { groups.count + consumerGroups.count + shares.count }

    package func list() -> [ListGroupsResponse.ListedGroup] {
        shares.list() + groups.values.map { group in
            var one = ListGroupsResponse.ListedGroup()
            one.groupId = group.id
            one.protocolType = group.protocolType ?? ""
            one.groupState = group.state.rawValue
            one.groupType = "classic"
            return one
        } + consumerGroups.values.map { group in
            var one = ListGroupsResponse.ListedGroup()
            (one.groupId, one.protocolType, one.groupState, one.groupType) = (group.id, "consumer", group.state.rawValue, "consumer")
            return one
        }
    }

    /// Why a group was rebalanced lately, the first one first.
    package func rebalances(of id: String) -> [Rebalance] { desk.history[id] ?? [] }
}
