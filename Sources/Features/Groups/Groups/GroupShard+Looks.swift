import HashTreeCollections
package import Messages
import Vocabulary

/// What operators ask.
extension GroupShard {
    package func describe(_ id: String, version: Int16) -> DescribeGroupsResponse.DescribedGroup {
        if let group = classicGroup(id) { return group.described() }
        var none = DescribeGroupsResponse.DescribedGroup(groupId: id, groupState: "Dead")
        let isOther = table[id] != nil
        if version >= 6 {
            none.errorCode = ErrorCode.groupIdNotFound.rawValue
            none.errorMessage = isOther ? "Group \(id) is not a classic group." : "Group \(id) not found."
        }
        return none
    }

    package var count: Int { table.count }

    package func list() -> [ListGroupsResponse.ListedGroup] { table.sorted.map { $0.listed } }

    /// Why a group was rebalanced lately, the first one first.
    package func rebalances(of id: String) -> [Rebalance] { desk.history[id] ?? [] }
}
