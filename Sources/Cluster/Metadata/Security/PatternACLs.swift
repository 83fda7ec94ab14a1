import HashTreeCollections
import Vocabulary

/// The ACLs of one resource pattern, indexed by principal and then by host.
struct PatternACLs: Sendable {
    private var anyPrincipal: PrincipalACLs = PrincipalACLs()
    private var byPrincipal: TreeDictionary<ExactText, PrincipalACLs> = .init()

    var isEmpty: Bool { anyPrincipal.isEmpty && byPrincipal.isEmpty }

    /// Mostly sorted, since names are cheaper to sort than bindings.
    var all: [ACLBinding] {
        anyPrincipal.all + byPrincipal.keys.sorted().flatMap { byPrincipal[$0]?.all ?? [] }
    }

    mutating func set(_ binding: ACLBinding, isPresent: Bool) {
        if binding.principal == ACLBinding.anyPrincipal {
            anyPrincipal.set(binding, isPresent: isPresent)
            return
        }
        var acls = byPrincipal[binding.principal] ?? PrincipalACLs()
        acls.set(binding, isPresent: isPresent)
        byPrincipal[binding.principal] = acls.isEmpty ? nil : acls
    }

    func apply(to search: inout ACLSearch) {
        if isEmpty { return }
        search.resourceHasACLs = true
        anyPrincipal.apply(to: &search)
        if !byPrincipal.isEmpty { byPrincipal[search.principal]?.apply(to: &search) }
    }
}

/// The ACLs of one principal on one pattern. Each list is short, at most one entry per operation, permission and
/// spelling of the host, and sorted, so that the ACL that explains a decision is the same on every broker.
private struct PrincipalACLs: Sendable {
    private var anyHost: [ACLBinding] = []
    private var byHost: TreeDictionary<HostKey, [ACLBinding]> = .init()

    var isEmpty: Bool { anyHost.isEmpty && byHost.isEmpty }
    var all: [ACLBinding] { byHost.isEmpty ? anyHost : anyHost + byHost.values.joined() }

    mutating func set(_ binding: ACLBinding, isPresent: Bool) {
        func updated(_ list: [ACLBinding]) -> [ACLBinding] {
            isPresent ? (list + [binding]).sorted() : list.filter { $0 != binding }
        }
        if binding.host.exact == ACLBinding.anyHost.exact {
            anyHost = updated(anyHost)
            return
        }
        let key = HostKey(binding.host)
        let list = updated(byHost[key] ?? [])
        byHost[key] = list.isEmpty ? nil : list
    }

    func apply(to search: inout ACLSearch) {
        search.consider(anyHost)
        if !byHost.isEmpty, let list = byHost[search.hostKey()] { search.consider(list) }
    }
}

/// The state of one decision while it visits the patterns that match a resource.
struct ACLSearch {
    let operation: ACLOperation
    let principal: ExactText
    var resourceHasACLs: Bool = false
    private let host: String
    private var parsedHost: HostKey?
    private var allow: ACLBinding?
    private var deny: ACLBinding?

    init(_ operation: ACLOperation, principal: ExactText, host: String) {
        self.operation = operation
        self.principal = principal
        self.host = host
    }

    var isDenied: Bool { deny != nil }

    var decision: ACLDecision {
        if let deny { return .denied(by: deny) }
        if let allow { return .allowed(by: allow) }
        return resourceHasACLs ? .noMatchingACL : .noACLs
    }

    /// Parsed on first use, because most ACLs apply to every host.
    mutating func hostKey() -> HostKey {
        let key = parsedHost ?? HostKey(host)
        parsedHost = key
        return key
    }

    /// - Parameter bindings: ACLs whose pattern, principal and host match.
    mutating func consider(_ bindings: [ACLBinding]) {
        for index in bindings.indices {
            let named = bindings[index].operation
            let isNamed = named == .all || named == operation
            if bindings[index].permission == .deny {
                if isNamed, deny == nil { deny = bindings[index] }
            } else if isNamed || named.implies(operation), allow == nil {
                allow = bindings[index]
            }
        }
    }
}
