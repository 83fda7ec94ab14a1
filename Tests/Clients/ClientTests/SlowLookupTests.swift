import Admin
import Client
import Testing
import Vocabulary

struct SlowLookupTests {
    @Test func `time spent resolving does not count against the connect timeout`() throws {
        let machines: [any ClientMachine] = [
            AdminClient(Cluster.Settings(bootstrap: [Endpoint(host: "a", port: 1)])),
            ZooKeeperClient(.init(address: try #require(ZooKeeperAddress("a:1")))),
        ]
        let (start, link) = (Instant(nanoseconds: 0), LinkID(1))
        for var machine in machines {
            #expect(machine.step(.woke, at: start).contains(.connect(link, host: "a", port: 1)))
            for second in Int64(1)...15 {
                let effects = machine.step(.resolving(link), at: start.adding(milliseconds: second * 1000))
                #expect(!effects.contains(.close(link)))
            }
            #expect(machine.step(.woke, at: start.adding(milliseconds: 25_000)).contains(.close(link)))
        }
    }
}
