import BrokerRuntime
import Metadata
import Quorum
import Testing
import Vocabulary

@testable import MetadataLog

struct StartupSecurityTests {
    private static func user(_ name: String, iterations: Int32 = 4096) -> ScramUserCredential {
        ScramUserCredential(
            user: name, mechanism: 1,
            credential: StoredScramCredential(
                salt: [1], storedKey: [2], serverKey: [3], iterations: iterations))
    }

    private let security: StartupSecurity = StartupSecurity()
    private let bootstrap: BootstrapUsers = BootstrapUsers(users: [user("a")], isInitialVoter: true)

    private func users(given committed: ClusterImage) -> [ScramUserCredential] {
        security.image(insteadOf: committed).credentials.allScram
    }

    @Test func `the users of format count until the cluster has users`() {
        var committed = ClusterImage()
        security.begin(snapshot: committed, records: [], lastOffset: -1, bootstrap: bootstrap)
        committed.replay(.clusterFormatted(clusterID: "c"), at: 1)
        #expect(users(given: committed) == bootstrap.users)
        committed.replay(.scramCredentialSet(Self.user("b")), at: 2)
        #expect(users(given: committed) == [Self.user("b")])
    }

    @Test func `the users of format stop counting when the broker has joined`() {
        security.begin(snapshot: ClusterImage(), records: [], lastOffset: -1, bootstrap: bootstrap)
        security.end()
        #expect(users(given: ClusterImage()).isEmpty && security.bootstrap == nil)
    }

    @Test func `the whole local log counts until as much is committed`() {
        let (old, new) = (Self.user("b"), Self.user("b", iterations: 5000))
        let records: [MetadataRecord] = [.scramCredentialSet(old), .scramCredentialSet(new)]
        security.begin(snapshot: ClusterImage(), records: records, lastOffset: 2, bootstrap: bootstrap)
        var committed = ClusterImage()
        committed.replay(records[0], at: 1)
        #expect(users(given: committed) == [new])
        // Another leader replaced the uncommitted entry.
        committed.replay(.brokerEpochsIssued(next: 5), at: 2)
        #expect(users(given: committed) == [old])
    }

    @Test func `the file of format keeps its bytes`() {
        let record: [UInt8] = [23, 0, 1, 0x61, 1, 0, 0, 0x10, 0, 2, 1, 2, 2, 2, 3]
        let bytes = BootstrapUsersFile.encode(bootstrap)
        #expect(Array(bytes.dropLast(4)) == [0, 1, 1, 16] + record)
    }
}
