import Configuration
import Controller
import Metadata
import Testing
import Vocabulary

struct DelegationTokenTests {
    private static let lifetimes: [String: String] = [
        "delegation.token.max.lifetime.ms": "1000", "delegation.token.expiry.time.ms": "400",
    ]

    private func create(_ id: String = "t", requester: String = "User:requester", lifetimeMs: Int64 = -1)
        -> SecurityCommand
    {
        .createToken(
            id: id, owner: "User:owner", requester: requester, renewers: ["User:renewer"],
            maxLifetimeMs: lifetimeMs)
    }

    /// The expiry and the maximum time of token `t`, from its issue time.
    private func times(_ cluster: Cluster) -> [Int64] {
        cluster.image.delegationToken(id: "t").map {
            [$0.expiresAtMs - $0.issuedAtMs, $0.maxAtMs - $0.issuedAtMs]
        }
            ?? []
    }

    @Test(arguments: [(-1, [400, 1000]), (100, [100, 100]), (5000, [400, 1000])] as [(Int64, [Int64])])
    func `the configuration limits a new token's lifetime`(requested: Int64, expected: [Int64]) throws {
        var cluster = try Cluster.secured(properties: Self.lifetimes)
        try cluster.secure(create(lifetimeMs: requested))
        #expect(times(cluster) == expected)
    }

    @Test func `an unlimited lifetime does not overflow`() throws {
        var cluster = try Cluster.secured(properties: Self.lifetimes.mapValues { _ in "\(Int64.max)" })
        try cluster.secure(create())
        try cluster.secure(.expireToken(id: "t", by: "User:owner", periodMs: .max))
        #expect(times(cluster) == [ConfigDefinition.millisecondsMax, ConfigDefinition.millisecondsMax])
    }

    @Test func `renewals extend a token up to its maximum lifetime`() throws {
        var cluster = try Cluster.secured(properties: Self.lifetimes)
        try cluster.secure(create())
        try cluster.secure(.renewToken(id: "t", by: "User:renewer", periodMs: 9999), afterMs: 300)
        #expect(times(cluster) == [700, 1000])
        let renewal = SecurityCommand.renewToken(id: "t", by: "User:owner", periodMs: -1)
        try cluster.secure(renewal, afterMs: 700)
        #expect(times(cluster) == [1000, 1000])
        #expect(cluster.codes(renewal, afterMs: 1001) == [.delegationTokenExpired])
    }

    @Test func `only the owner and the renewers change a token`() throws {
        var cluster = try Cluster.secured(properties: Self.lifetimes)
        try cluster.secure(create())
        for other in ["User:requester", "User:stranger"] {
            #expect(
                cluster.codes(.renewToken(id: "t", by: other, periodMs: 1)) == [.delegationTokenOwnerMismatch]
            )
            #expect(
                cluster.codes(.expireToken(id: "t", by: other, periodMs: -1)) == [
                    .delegationTokenOwnerMismatch
                ])
        }
        #expect(cluster.codes(create(requester: "User:stranger")) == [.duplicateResource])
        let deletion = SecurityCommand.expireToken(id: "t", by: "User:renewer", periodMs: -1)
        #expect(cluster.codes(deletion, afterMs: 5000) == [.none])
        #expect(cluster.codes(deletion) == [.delegationTokenNotFound])
    }

    @Test func `the controller removes only expired tokens`() throws {
        var cluster = try Cluster.secured(properties: Self.lifetimes)
        try cluster.secure(create("short", lifetimeMs: 10))
        try cluster.secure(create("long"))
        let later = Timestamp(milliseconds: cluster.now.milliseconds + 11)
        #expect(cluster.controller.removeExpiredTokens(at: later) == [.delegationTokenDeleted(id: "short")])
    }

    @Test func `a requester at its limit does not block others`() throws {
        var cluster = try Cluster.secured()
        cluster.append(
            (0..<SecurityLimits.tokensPerRequester).map {
                .delegationTokenSet(
                    DelegationToken(
                        id: "\($0)", owner: "User:owner", requester: "User:requester", renewers: [],
                        issuedAtMs: 0,
                        expiresAtMs: .max, maxAtMs: .max))
            })
        #expect(cluster.codes(create()) == [.policyViolation])
        #expect(cluster.codes(create("other", requester: "User:other")) == [.none])
        try cluster.secure(.expireToken(id: "0", by: "User:owner", periodMs: -1))
        #expect(cluster.codes(create()) == [.none])
    }
}
