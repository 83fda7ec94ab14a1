import HashTreeCollections
import TreeUpdates
package import Vocabulary

/// The clients that a quota applies to (KIP-546): a user, a client id, both, or an address.
package struct QuotaEntity: Hashable, Comparable, Sendable, CustomStringConvertible {
    package enum Name: Hashable, Comparable, Sendable {
        /// The entity has no component of this type.
        case any
        /// Applies to every name that has no quota of its own.
        case `default`
        case named(ExactText)
    }

    /// The name of a principal, without `User:`.
    package var user: Name
    package var clientID: Name
    package var ip: Name

    package init(user: Name = .any, clientID: Name = .any, ip: Name = .any) {
        self.user = user
        self.clientID = clientID
        self.ip = ip
    }

    /// The inverse of `components`, in any order.
    package init(components: [(type: String, name: String?)]) throws(MetadataError) {
        self.init()
        for (type, text) in components {
            let name: Name = text.map { .named($0.exact) } ?? .default
            switch type {
            case "user" where user == .any: user = name
            case "client-id" where clientID == .any: clientID = name
            case "ip" where ip == .any: ip = name
            case "user", "client-id", "ip":
                throw MetadataError(
                    .invalidRequest, "Invalid client quota entity, duplicate entity entry \(type)")
            default:
                throw MetadataError(
                    .invalidRequest, "Unhandled client quota entity type: \(SecurityLimits.shortened(type))")
            }
        }
    }

    /// The components that are present, under Kafka's type names. A nil name is the default.
    package var components: [(type: String, name: String?)] {
        var found: [(type: String, name: String?)] = []
        for (type, name) in [("user", user), ("client-id", clientID), ("ip", ip)] {
            switch name {
            case .any: continue
            case .default: found.append((type, nil))
            case .named(let name): found.append((type, name.text))
            }
        }
        return found
    }

    package var description: String {
        components.map { "\($0.type)=\($0.name ?? "<default>")" }.joined(separator: ",")
    }

    package static func < (a: Self, b: Self) -> Bool {
        (a.user, a.clientID, a.ip) < (b.user, b.clientID, b.ip)
    }
}

/// The raw values are Kafka's names, and are also stored in the metadata log.
package enum QuotaKey: String, CaseIterable, Sendable {
    case producerByteRate = "producer_byte_rate"
    case consumerByteRate = "consumer_byte_rate"
    case requestPercentage = "request_percentage"
    case controllerMutationRate = "controller_mutation_rate"
    case connectionCreationRate = "connection_creation_rate"
}

/// The quotas of one entity. Each value is positive.
package struct QuotaValues: Hashable, Sendable {
    package var producerByteRate: Double?
    package var consumerByteRate: Double?
    package var requestPercentage: Double?
    package var controllerMutationRate: Double?
    package var connectionCreationRate: Double?

    package init() {}

    package var isEmpty: Bool { self == QuotaValues() }

    package subscript(key: QuotaKey) -> Double? {
        get {
            switch key {
            case .producerByteRate: producerByteRate
            case .consumerByteRate: consumerByteRate
            case .requestPercentage: requestPercentage
            case .controllerMutationRate: controllerMutationRate
            case .connectionCreationRate: connectionCreationRate
            }
        }
        set {
            switch key {
            case .producerByteRate: producerByteRate = newValue
            case .consumerByteRate: consumerByteRate = newValue
            case .requestPercentage: requestPercentage = newValue
            case .controllerMutationRate: controllerMutationRate = newValue
            case .connectionCreationRate: connectionCreationRate = newValue
            }
        }
    }
}

/// All client quotas of the cluster. A persistent value.
package struct ClientQuotas: Equatable, Sendable {
    private struct Entry: Hashable, Sendable {
        let entity: QuotaEntity
        var values: QuotaValues
    }

    /// The keys have canonical addresses. An entry keeps the spelling that it was created with.
    private var entries: TreeDictionary<QuotaEntity, Entry> = .init()
    /// A hash of the contents, like `ACLIndex.generation`. Compare it for equality only.
    package private(set) var generation: UInt64 = 0

    package init() {}

    package var isEmpty: Bool { entries.isEmpty }
    package var count: Int { entries.count }

    /// Sorted by entity.
    package var all: [(entity: QuotaEntity, values: QuotaValues)] { matching { _ in true } }

    /// Sorted by entity.
    package func matching(_ isIncluded: (QuotaEntity) -> Bool) -> [(entity: QuotaEntity, values: QuotaValues)]
    {
        entries.values.filter { isIncluded($0.entity) }.sorted { $0.entity < $1.entity }.map {
            ($0.entity, $0.values)
        }
    }

    /// The quotas of exactly this entity, without fallback to a default. Any spelling of an address matches.
    package subscript(entity: QuotaEntity) -> QuotaValues? { entries[Self.key(entity)]?.values }

    /// A nil value removes the quota, and the entity with its last quota.
    package mutating func set(_ key: QuotaKey, to value: Double?, for entity: QuotaEntity) {
        let old = entries[Self.key(entity)]
        var entry = old ?? Entry(entity: entity, values: QuotaValues())
        entry.values[key] = value
        let new = entry.values.isEmpty ? nil : entry
        entries.store(new, for: Self.key(entity))
        generation ^= UInt64(truncatingIfNeeded: (old?.hashValue ?? 0) ^ (new?.hashValue ?? 0))
    }

    private static func key(_ entity: QuotaEntity) -> QuotaEntity {
        guard case .named(let address) = entity.ip else { return entity }
        var key = entity
        key.ip = .named(canonicalAddress(address.text).exact)
        return key
    }
}
