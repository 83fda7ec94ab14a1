import Messages
import Metadata
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions
@testable import Requests

/// Runs every row of the permission table against a whole broker with real ACLs.
struct AuthorizationTests {
    private static let rules: [AccessRule] =
        AccessRule.data + AccessRule.coordinators + AccessRule.shares + AccessRule.cluster
        + AccessRule.security
    private static let denials: Set<ErrorCode> = [
        .clusterAuthorizationFailed, .topicAuthorizationFailed, .groupAuthorizationFailed,
        .transactionalIdAuthorizationFailed, .delegationTokenAuthorizationFailed,
    ]

    @Test func `every served API has a row`() {
        let missing = Set(Features.types.flatMap { $0.apis }.map(\.served).map(\.key)).subtracting(
            Self.rules.map(\.api.rawValue))
        #expect(missing.isEmpty, "Add an AccessRule for \(missing.compactMap { ApiKey(rawValue: $0) }).")
    }

    @Test(arguments: AuthorizationTests.rules)
    func `a request needs exactly the permissions of its row`(rule: AccessRule) throws {
        let broker = try SecuredBroker()
        try broker.addGroupsAndTransactions()
        if rule.api == .describeDelegationToken {
            for owner in SecuredBroker.names {
                _ = try broker.ask(CreateDelegationTokenRequest(), version: 2, as: owner)
            }
        }
        let ids = Dictionary(uniqueKeysWithValues: SecuredBroker.names.map { ($0, broker.topic($0).id) })
        func send(as user: String, _ version: Int16, naming names: [String] = ["a"]) throws
            -> AccessRule.Outcome
        {
            try rule.send(broker, user, AccessRule.Call(version: version, names: names, ids: ids))
        }

        for (index, missing) in rule.needs.enumerated() {
            let user = "lacks-\(index)"
            try broker.create(rule.needs.filter { $0 != missing }.map { ACLBinding(user, $0) })
            let offset = broker.harness.broker.topology.current().image.lastOffset
            for version in rule.versions {
                let errors = try send(as: user, version).errors
                #expect(
                    Set(errors) == [rule.error ?? missing.errorIfDenied], "v\(version) without \(missing)")
            }
            #expect(broker.harness.broker.topology.current().image.lastOffset == offset)
            let line = try #require(broker.audit(.denial).first { $0["principal"] == "User:\(user)" })
            #expect([line["api"], line["peer"]] == [rule.api.name, "10.0.0.1"])
            #expect(
                [line["operation"], line["resource"]] == [
                    missing.operation.acl.name, missing.resource.name.text,
                ])
        }
        #expect(try broker.harness.endOffset("a") == 0)
        #expect(broker.audit(.change).allSatisfy { $0["principal"]?.hasPrefix("User:lacks") == false })

        try broker.create(rule.needs.map { ACLBinding("user", $0) })
        if case .listing(let access) = rule.scope {
            for version in rule.versions {
                #expect(try send(as: "user", version).results.isEmpty, "v\(version)")
            }
            try broker.allow("user", access)
        }
        for version in rule.versions {
            if case .resource = rule.scope {
                let results = try send(as: "user", version, naming: ["b", "a"]).results
                #expect(results.map(\.name).sorted() == ["a", "b"], "v\(version)")
                for (name, code) in results {
                    let error = try #require(ErrorCode(rawValue: code))
                    #expect(
                        name == "a" ? !Self.denials.contains(error) : error == rule.needs.last?.errorIfDenied,
                        "v\(version): \(name) has \(error)")
                }
            }
            let outcome = try send(as: "user", version)
            #expect(Self.denials.isDisjoint(with: outcome.errors), "v\(version): \(outcome.errors)")
            if case .listing = rule.scope {
                #expect(outcome.results.map(\.name) == ["a"], "v\(version)")
                #expect(try send(as: "admin", version).results.contains { $0.name == "b" }, "v\(version)")
                #expect(!broker.audit(.denial).contains { $0["principal"] == "User:user" })
            }
        }
        #expect(try broker.harness.endOffset("b") == 0)
    }
}
