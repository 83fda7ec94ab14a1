import Configuration
package import Vocabulary

/// Which replicas of a topic are slowed down while they catch up (KIP-73).
package enum ThrottledReplicas: Sendable, Equatable {
    case none
    case all
    case some([Replica])

    package struct Replica: Sendable, Equatable {
        let partition: Int32
        let broker: BrokerID
    }

    /// `*`, or `partition:broker` and so on; checked before.
    init(_ value: String) {
        let items = ConfigDefinition.list(value)
        if items.isEmpty {
            self = .none
        } else if items == ["*"] {
            self = .all
        } else {
            self = .some(
                items.compactMap { item in
                    let numbers = item.split(separator: ":").compactMap { Int32($0) }
                    return numbers.count == 2 ? Replica(partition: numbers[0], broker: BrokerID(numbers[1])) : nil
                })
        }
    }

    package func contains(_ partition: Int32, on broker: BrokerID) -> Bool {
        switch self {
        case .none: false
        case .all: true
        case .some(let replicas): replicas.contains(Replica(partition: partition, broker: broker))
        }
    }
}
