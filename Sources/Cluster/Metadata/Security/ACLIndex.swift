import HashTreeCollections
package import Vocabulary

/// All ACLs of the cluster, with the rules of Kafka's `StandardAuthorizer`.
///
/// A decision visits only the patterns that match the resource, and in each only the entries for the principal and
/// its host. Like the image, this is a persistent value: a copy is free and a change costs O(log n).
package struct ACLIndex: Equatable, Sendable {
    private struct TypeIndex: Sendable {
        var anyResource: PatternACLs = PatternACLs()
        var literal: TreeDictionary<ExactText, PatternACLs> = .init()
        var prefixed: PrefixTree = PrefixTree()
        var byPrincipal: TreeDictionary<ExactText, TreeSet<ACLBinding>> = .init()

        func candidates(for filter: ACLFilter) -> [ACLBinding] {
            if let principal = filter.principal { return Array(byPrincipal[principal] ?? []) }
            var patterns: [PatternACLs] = [anyResource]
            if let name = filter.resourceName {
                patterns.append(literal[name] ?? PatternACLs())
                prefixed.visit(prefixesOf: name) { patterns.append($0) }
            } else {
                patterns += literal.keys.sorted().compactMap { literal[$0] } + prefixed.patterns
            }
            return patterns.flatMap(\.all)
        }
    }

    /// In the order of `ACLResourceType.allCases`.
    private var types: [TypeIndex] = Array(repeating: TypeIndex(), count: ACLResourceType.allCases.count)
    package private(set) var count: Int = 0
    /// Differs between two indexes of one process if their ACLs differ, so it can validate cached decisions. It is
    /// a hash of the contents, which makes it hold across snapshots too. Compare it for equality only.
    package private(set) var generation: UInt64 = 0

    package init() {}

    package var isEmpty: Bool { count == 0 }

    /// Sorted.
    package var all: [ACLBinding] { matching(ACLFilter()) }

    package static func == (a: Self, b: Self) -> Bool { a.generation == b.generation && a.all == b.all }

    package func contains(_ binding: ACLBinding) -> Bool {
        types[Self.slot(binding.resourceType)].byPrincipal[binding.principal]?.contains(binding) ?? false
    }

    /// Sorted.
    package func matching(_ filter: ACLFilter) -> [ACLBinding] {
        if let only = filter.onlyMatch { return contains(only) ? [only] : [] }
        return indexes(for: filter).flatMap { $0.candidates(for: filter).filter(filter.matches) }.sorted()
    }

    /// An upper bound of the number of ACLs that `matching` visits.
    package func candidateCount(for filter: ACLFilter) -> Int {
        if filter.onlyMatch != nil { return 1 }
        guard let principal = filter.principal else { return count }
        return indexes(for: filter).reduce(0) { $0 + ($1.byPrincipal[principal]?.count ?? 0) }
    }

    private func indexes(for filter: ACLFilter) -> [TypeIndex] {
        filter.resourceType.map { [types[Self.slot($0)]] } ?? types
    }

    /// Does nothing if the ACL exists.
    package mutating func insert(_ binding: ACLBinding) { set(binding, isPresent: true) }

    /// Does nothing if the ACL does not exist.
    package mutating func remove(_ binding: ACLBinding) { set(binding, isPresent: false) }

    /// A matching denial wins over every allowance. Super users are the caller's concern.
    package func decide(
        _ operation: ACLOperation, on type: ACLResourceType, named name: ExactText, principal: ExactText,
        host: String
    ) -> ACLDecision {
        let slot = Self.slot(type)
        var search = ACLSearch(operation, principal: principal, host: host)
        if !types[slot].literal.isEmpty { types[slot].literal[name]?.apply(to: &search) }
        types[slot].prefixed.apply(prefixesOf: name, to: &search)
        types[slot].anyResource.apply(to: &search)
        return search.decision
    }

    /// Whether an ACL allows the operation on some resource of the type, and no denial covers all of its pattern.
    ///
    /// This is Kafka's `authorizeByResourceType` without its answer for super users and for resources without ACLs.
    /// As there, implied operations do not count. It reads only the ACLs of the principal and of `User:*`.
    package func allowsAny(
        _ operation: ACLOperation, on type: ACLResourceType, principal: ExactText, host: String
    ) -> Bool {
        let index = types[Self.slot(type)]
        var start = ACLSearch(operation, principal: principal, host: host)
        index.anyResource.apply(to: &start)
        if start.isDenied { return false }
        let hostKey = start.hostKey()
        for name in [principal, ACLBinding.anyPrincipal] {
            for binding in index.byPrincipal[name] ?? [] where binding.permission == .allow {
                guard binding.operation == .all || binding.operation == operation,
                    binding.host.exact == ACLBinding.anyHost.exact || HostKey(binding.host) == hostKey
                else { continue }
                var search = start
                if binding.patternType == .literal {
                    if binding.resourceName == ACLBinding.anyResource { return true }
                    index.literal[binding.resourceName]?.apply(to: &search)
                }
                index.prefixed.apply(prefixesOf: binding.resourceName, to: &search)
                if !search.isDenied { return true }
            }
        }
        return false
    }

    private static func slot(_ type: ACLResourceType) -> Int {
        Int(type.rawValue - ACLResourceType.topic.rawValue)
    }

    private mutating func set(_ binding: ACLBinding, isPresent: Bool) {
        guard contains(binding) != isPresent else { return }
        count += isPresent ? 1 : -1
        generation ^= UInt64(truncatingIfNeeded: binding.hashValue)

        var index = types[Self.slot(binding.resourceType)]
        var bindings = index.byPrincipal[binding.principal] ?? []
        if isPresent { bindings.insert(binding) } else { bindings.remove(binding) }
        index.byPrincipal[binding.principal] = bindings.isEmpty ? nil : bindings

        let name = binding.resourceName
        if binding.patternType == .prefixed {
            index.prefixed = index.prefixed.setting(
                binding, isPresent: isPresent, at: ArraySlice(name.text.utf8))
        } else if name == ACLBinding.anyResource {
            index.anyResource.set(binding, isPresent: isPresent)
        } else {
            var acls = index.literal[name] ?? PatternACLs()
            acls.set(binding, isPresent: isPresent)
            index.literal[name] = acls.isEmpty ? nil : acls
        }
        types[Self.slot(binding.resourceType)] = index
    }
}
