package import Vocabulary

/// Chooses the next automatic change of the voters, to keep their number and to spread them over racks.
///
/// A lost voter is removed before its successor is added. In the other order, a successor that failed at once would
/// leave two voters of four, where two of three had a majority. A running voter is replaced the other way round.
/// `wanted` carries the number of voters from the first step to the second, across changes of controller.
package struct VoterPlan {
    package enum Health: Comparable, Sendable {
        case lost
        /// Silent, behind, demoted, draining or in maintenance.
        case unreliable
        case healthy
    }

    package struct Member: Sendable {
        package let id: BrokerID
        package let rack: ExactText?
        package let isControllerOnly: Bool
        package let health: Health

        package init(
            _ id: BrokerID, rack: String? = nil, isControllerOnly: Bool = false, health: Health = .healthy
        ) {
            (self.id, self.rack, self.isControllerOnly, self.health) = (
                id, rack?.exact, isControllerOnly, health
            )
        }
    }

    package struct Change: Equatable, Sendable {
        package let id: BrokerID
        package let isAddition: Bool
        package let reason: String
    }

    /// Nil if nothing is to be done now.
    package private(set) var change: Change?
    /// To be recorded before the change. 0 if the present number is right.
    package private(set) var wanted: Int

    /// An even number of voters survives no more failures than the odd number below it.
    package static func seats(forVoters count: Int) -> Int { count - 1 + count % 2 }

    /// - Parameter observers: those that may vote.
    /// - Parameter minimum: a smaller quorum grows to this size, once that many nodes are healthy.
    package init(
        voters: [Member], observers: [Member], leader: BrokerID, wanted recorded: Int, minimum: Int = 1
    ) {
        func rackSize(_ member: Member, among members: [Member]) -> Int {
            member.rack == nil ? 0 : members.count { $0.rack == member.rack }
        }
        let canGrow: Bool = (voters + observers).count { $0.health == .healthy } >= minimum
        let seats: Int = max(
            recorded > 0 ? recorded : Self.seats(forVoters: voters.count), canGrow ? minimum : 1)
        let staying = voters.filter { $0.health != .lost }
        let successor = observers.filter { $0.health == .healthy }.min {
            ($0.isControllerOnly ? 0 : 1, rackSize($0, among: staying), $0.id)
                < ($1.isControllerOnly ? 0 : 1, rackSize($1, among: staying), $1.id)
        }
        func strength(_ member: Member) -> (Health, Int, Int, BrokerID) {
            (member.health, member.isControllerOnly ? 1 : 0, -rackSize(member, among: voters), member.id)
        }
        let weakest = voters.filter { $0.id != leader }.min { strength($0) < strength($1) }
        let isStable: Bool = voters.count == seats && voters.allSatisfy { $0.health == .healthy }
        wanted = seats
        if voters.count < seats, let successor {
            change = Change(
                id: successor.id, isAddition: true,
                reason: "the quorum had \(voters.count) of its \(seats) voters")
        } else if let weakest, weakest.health == .lost, successor != nil || voters.count > seats {
            let excess: String = "\(seats) voters survive as many failures as \(voters.count)"
            let reason: String =
                "it is lost, and " + (voters.count > seats ? excess : "another node can vote in its place")
            change = Change(id: weakest.id, isAddition: false, reason: reason)
        } else if let weakest, voters.count > seats, recorded > 0 {
            change = Change(id: weakest.id, isAddition: false, reason: "another node has taken its place")
        } else if isStable, let successor, successor.isControllerOnly, weakest?.isControllerOnly == false,
            voters.count(where: \.isControllerOnly) * 2 > seats
        {
            change = Change(
                id: successor.id, isAddition: true, reason: "a broker had the vote of a controller")
        } else if isStable, let weakest, let successor, successor.rack != nil,
            voters.allSatisfy({ $0.rack != nil && $0.isControllerOnly == successor.isControllerOnly }),
            rackSize(successor, among: voters) + 1 < rackSize(weakest, among: voters)
        {
            let reason = "\(rackSize(weakest, among: voters)) of the \(seats) voters were in one rack"
            change = Change(id: successor.id, isAddition: true, reason: reason)
        } else if voters.count >= recorded {
            wanted = 0
        }
    }
}
