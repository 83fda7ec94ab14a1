import Metadata
import TestSeeds
import Testing
import Vocabulary

struct ACLIndexTests {
    private func index(_ acls: ACLBinding...) -> ACLIndex {
        var index = ACLIndex()
        for acl in acls { index.insert(acl) }
        return index
    }

    private func decide(
        _ index: ACLIndex, _ operation: ACLOperation = .read, _ name: String = "orders",
        host: String = "10.0.0.1"
    ) -> ACLDecision {
        index.decide(operation, on: .topic, named: name.exact, principal: "User:alice", host: host)
    }

    @Test func `a denial on any matching pattern wins over a more specific allowance`() {
        for denial in [
            ACLBinding.sample(.deny, .all, "*"), .sample(.deny, .read, "or...", principal: "User:*"),
        ] {
            #expect(decide(index(.sample(), denial)) == .denied(by: denial))
        }
    }

    @Test func `only a resource that no pattern matches has no ACLs`() {
        let acls = index(.sample(.allow, .read, "ord...", principal: "User:bob"), .sample(type: .group))
        #expect(decide(acls) == .noMatchingACL)
        #expect(decide(acls, .read, "or") == .noACLs)
    }

    @Test func `an allowance implies describe, and a denial does not`() {
        #expect(decide(index(.sample(.allow, .write)), .describe) == .allowed(by: .sample(.allow, .write)))
        #expect(decide(index(.sample(.allow, .create)), .describe) == .noMatchingACL)
        let acls = index(.sample(.deny, .read), .sample(.allow, .describe))
        #expect(decide(acls, .describe) == .allowed(by: .sample(.allow, .describe)))
    }

    @Test func `a star is a wildcard only as a literal name`() {
        #expect(decide(index(.sample(.allow, .read, "*..."))) == .noACLs)
    }

    @Test func `names and prefixes are compared as bytes`() {
        let prefix = ACLBinding.sample(.allow, .read, "e...")
        #expect(decide(index(prefix), .read, "e\u{301}x") == .allowed(by: prefix))
        #expect(decide(index(.sample(.allow, .read, "\u{E9}")), .read, "e\u{301}") == .noACLs)
    }

    @Test(arguments: [
        ("0:0:0:0:0:0:0:1", "::1"), ("2001:DB8:0:0:1:0:0:1", "2001:db8::1:0:0:1"),
        ("::ffff:10.0.0.1", "10.0.0.1"),
        ("fe80:0:0:0:0:0:0:1%2", "fe80::1"), ("0:0:0:0:0:0:0:0", "::"), ("1:0:0:0:0:0:0:0", "1::"),
        ("1:0:2:3:4:5:6:07", "1:0:2:3:4:5:6:7"),
    ])
    func `every spelling of an address matches`(other: String, canonical: String) {
        #expect(canonicalAddress(other) == canonical)
        for (stored, client) in [(other, canonical), (canonical, other)] {
            let acl = ACLBinding.sample(host: stored)
            #expect(decide(index(acl), host: client) == .allowed(by: acl))
            #expect(decide(index(acl), host: "::2") == .noMatchingACL)
        }
    }

    @Test(arguments: [
        "", ":", ":::", "1::2::3", "1:2:3:4:5:6:7", "1:2:3:4:5:6:7:8:9", "1:2:3:4::5:6:7:8", "12345::",
        "::+1",
        ":1::", "::g", "1.2.3", "1.2.3.4.5", "1.2.3.256", "01.2.3.4", "1..2.3", "::1.2.3.4:5", "localhost",
    ])
    func `malformed addresses are only text`(text: String) {
        #expect(!isIPAddress(text) && canonicalAddress(text) == text)
    }

    @Test func `the deepest chain of prefixes is found, and removed`() {
        let acls = (1...SecurityLimits.nameBytes).map {
            ACLBinding.sample(
                .allow, .read, String(repeating: "a", count: $0) + "...", principal: "User:\($0)")
        }
        var index = ACLIndex()
        for acl in acls.reversed() { index.insert(acl) }
        let last = acls[acls.count - 1]
        #expect(
            index.decide(.read, on: .topic, named: last.resourceName, principal: last.principal, host: "")
                == .allowed(by: last))
        index.remove(last)
        #expect(
            index.decide(.read, on: .topic, named: last.resourceName, principal: last.principal, host: "")
                == .noMatchingACL)
    }

    @Test(arguments: someSeeds(of: UInt64(1)...20))
    func `decisions equal those of a scan over all ACLs`(seed: UInt64) {
        var chance = SeededGenerator(seed: seed)
        var (index, model) = (ACLIndex(), Model())
        for _ in 0..<150 {
            let (oldIndex, oldModel) = (index, model)
            if let acl = model.acls.sorted().randomElement(using: &chance),
                Int.random(in: 0..<5, using: &chance) < 2
            {
                index.remove(acl)
                model.acls.remove(acl)
            } else {
                let acl = Model.randomACL(using: &chance)
                index.insert(acl)
                model.acls.insert(acl)
            }
            #expect(index.all == model.acls.sorted() && index.count == model.acls.count)
            #expect((index.generation == oldIndex.generation) == (model.acls == oldModel.acls))
            var filter = ACLFilter()
            filter.resourceName = Model.randomACL(using: &chance).resourceName
            for pattern: ACLFilter.Pattern in [.any, .match, .literal, .prefixed] {
                filter.pattern = pattern
                #expect(index.matching(filter) == model.acls.filter(filter.matches).sorted())
            }
            for _ in 0..<8 { model.check(index, using: &chance) }
            oldModel.check(oldIndex, using: &chance)
        }
    }
}

/// The rules of Kafka's authorizer, applied to every ACL in turn.
private struct Model {
    var acls: Set<ACLBinding> = []

    private static let operations: [ACLOperation] = [
        .read, .write, .describe, .alterConfigs, .describeConfigs,
    ]
    private static let addresses: [String: Int] = ["10.0.0.1": 1, "::1": 2, "0:0:0:0:0:0:0:1": 2]

    private static func randomName(using chance: inout SeededGenerator) -> String {
        (0..<Int.random(in: 1...4, using: &chance)).map { _ in Bool.random(using: &chance) ? "a" : "b" }
            .joined()
    }

    static func randomACL(using chance: inout SeededGenerator) -> ACLBinding {
        let name = Int.random(in: 0..<15, using: &chance) == 0 ? "*" : randomName(using: &chance)
        return .sample(
            Int.random(in: 0..<3, using: &chance) == 0 ? .deny : .allow,
            (operations + [.all]).randomElement(using: &chance)!,
            name + (Bool.random(using: &chance) ? "..." : ""),
            principal: ["User:a", "User:b", "User:*", "Group:*"].randomElement(using: &chance)!,
            host: (addresses.keys.sorted() + ["*", "*"]).randomElement(using: &chance)!,
            type: Int.random(in: 0..<5, using: &chance) == 0 ? .group : .topic)
    }

    func check(_ index: ACLIndex, using chance: inout SeededGenerator) {
        let operation = Self.operations.randomElement(using: &chance)!
        let name = Self.randomName(using: &chance)
        let principal: ExactText = Bool.random(using: &chance) ? "User:a" : "User:b"
        let host = Self.addresses.keys.sorted().randomElement(using: &chance)!
        func covers(_ acl: ACLBinding) -> Bool {
            let pattern = acl.resourceName.text
            return acl.patternType == .prefixed ? name.hasPrefix(pattern) : pattern == name || pattern == "*"
        }
        let ofTopics = acls.filter { $0.resourceType == .topic }
        let own = ofTopics.filter {
            ($0.principal == principal || $0.principal == "User:*")
                && ($0.host == "*" || Self.addresses[$0.host] == Self.addresses[host])
        }
        let named = own.filter { $0.operation == operation || $0.operation == .all }
        let implying: [ACLOperation] =
            operation == .describe ? [.read, .write] : operation == .describeConfigs ? [.alterConfigs] : []
        let denials = named.filter { $0.permission == .deny && covers($0) }
        let allowances = named.union(own.filter { implying.contains($0.operation) })
            .filter { $0.permission == .allow && covers($0) }
        switch index.decide(operation, on: .topic, named: name.exact, principal: principal, host: host) {
        case .denied(let acl): #expect(denials.contains(acl))
        case .allowed(let acl): #expect(denials.isEmpty && allowances.contains(acl))
        case .noMatchingACL:
            #expect(denials.isEmpty && allowances.isEmpty && ofTopics.contains(where: covers))
        case .noACLs: #expect(!ofTopics.contains(where: covers))
        }
        #expect(
            index.allowsAny(operation, on: .topic, principal: principal, host: host) == Self.allowsAny(named))
    }

    private static func allowsAny(_ acls: Set<ACLBinding>) -> Bool {
        func isWildcard(_ acl: ACLBinding) -> Bool { acl.patternType == .literal && acl.resourceName == "*" }
        let denials = acls.filter { $0.permission == .deny }
        if denials.contains(where: isWildcard) { return false }
        return acls.subtracting(denials).contains { allowance in
            isWildcard(allowance)
                || !denials.contains { denial in
                    denial.patternType == .prefixed
                        ? allowance.resourceName.hasPrefix(denial.resourceName.text)
                        : allowance.patternType == .literal && allowance.resourceName == denial.resourceName
                }
        }
    }
}
