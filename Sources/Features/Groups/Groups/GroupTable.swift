import Vocabulary

/// The groups of one shard. An id names one group, of one type.
final class GroupTable {
    private let desk: GroupDesk
    private var groups: [ExactText: any Group] = [:] { didSet { order = nil } }
    /// Kept for ListGroups, which monitoring tools repeat while the set of groups rarely changes.
    private var order: [any Group]?

    init(_ desk: GroupDesk) { self.desk = desk }

    var count: Int { groups.count }

    var sorted: [any Group] {
        if let order { return order }
        order = groups.sorted { $0.key < $1.key }.map(\.value)
        return order ?? []
    }

    subscript(id: String) -> (any Group)? { groups[id] }

    /// Nil for a group of another type.
    subscript<Kind: Group>(id: String, as _: Kind.Type) -> Kind? {
        // Each type has one class, and a dynamic cast costs several times the look-up.
        groups[id].flatMap { $0.type == Kind.type ? unsafeDowncast($0, to: Kind.self) : nil }
    }

    func existing<Kind: Group>(_ id: String, as _: Kind.Type) throws(GroupRefusal) -> Kind {
        if let group = self[id, as: Kind.self] { return group }
        throw GroupRefusal(
            .groupIdNotFound,
            groups[id] == nil ? "Group \(id) not found." : "Group \(id) is not a \(Kind.type.rawValue) group."
        )
    }

    /// Replaces any group with that id, without writing records.
    func insert(_ group: any Group) { groups[group.id] = group }

    /// Writes the group's tombstones. Its offsets stay.
    func remove(_ id: String) { groups.removeValue(forKey: id.exact)?.forget() }

    /// Whether a new group may take the id, and inherit its offsets.
    func isAvailable(_ id: String) -> Bool { groups[id].map { $0.isEmpty && $0.storesOffsets } ?? true }

    /// Creates the group if necessary, in place of one of another type. After compaction, any of a group's
    /// records can be its first.
    func make<Kind: Group>(_ id: String, as _: Kind.Type) -> Kind {
        if let group = self[id, as: Kind.self] { return group }
        let group = Kind(id, desk)
        insert(group)
        return group
    }

    func replayTombstone(of id: String, _ type: GroupType) {
        if groups[id]?.type == type { groups[id] = nil }
    }
}
