import Admin
import Client
import ClientRuntime
import Messages
import Vocabulary

extension GroupSession {
    /// - Returns: nil: there is no such group.
    func describe(_ name: String, history: Bool = false) throws -> DescribedGroup? {
        var newer = ConsumerGroupDescribeRequest()
        (newer.groupIds, newer.includeRebalances) = ([name], history)
        // A broker that does not know the newer groups has none.
        if let found = try? ask(newer, about: name, error: { .of($0.groups.first?.errorCode ?? 0) }).groups.first, found.errorCode == 0 {
            return DescribedGroup(found)
        }
        var classic = DescribeGroupsRequest()
        (classic.groups, classic.includeRebalances) = ([name], history)
        guard let found = try ask(classic, about: name, error: { .of($0.groups.first?.errorCode ?? 0) }).groups.first else { return nil }
        if found.errorCode == ErrorCode.groupIdNotFound.rawValue || found.groupState == "Dead" { return nil }
        if found.errorCode != 0 { throw Failure.failed(groupProblem(name, .of(found.errorCode), found.errorMessage)) }
        return DescribedGroup(found)
    }
}
