import Coordination
import Peers
import Vocabulary
import ZooKeeper

/// Who belongs to the quorum after ZooKeeper's `reconfig`, and who observes.
struct Reconfiguration {
    private let leaving: Set<BrokerID>
    private let joining: [ServerLine]
    /// `joining` is everybody.
    private let isWhole: Bool

    @_optimize(none)
    init(_ request: ReconfigRequest) throws(CoordinationError) {
        isWhole = request.members != nil
        var (leaving, joining): (Set<BrokerID>, [ServerLine]) = ([], [])
        if let members = request.members {
            for line in members.split(whereSeparator: { $0 == "," || $0 == "\n" }) where !line.hasPrefix("version=") {
                joining.append(try ServerLine(line))
            }
            if !joining.contains(where: { !$0.isObserver }) { throw .badArguments }
        } else {
            for id in (request.leaving ?? "").split(separator: ",") { leaving.insert(try ServerLine.brokerID(id)) }
            for line in (request.joining ?? "").split(separator: ",") { joining.append(try ServerLine(line)) }
        }
        guard Set(joining.map(\.id)).count == joining.count else { throw .badArguments }
        (self.leaving, self.joining) = (leaving, joining)
    }

    /// Whether one of the voters is none afterwards.
    func removes(_ id: BrokerID) -> Bool {
        if let line = joining.first(where: { $0.id == id }) { return line.isObserver }
        return isWhole || leaving.contains(id)
    }

    var participants: [ServerLine] { joining.filter { !$0.isObserver } }

    @_optimize(none)
    func observers(of before: [ServerLine]) -> [ServerLine] {
        let staying = before.filter { line in !isWhole && !leaving.contains(line.id) && !joining.contains { $0.id == line.id } }
        return (staying + joining.filter(\.isObserver)).sorted { $0.id < $1.id }
    }
}
