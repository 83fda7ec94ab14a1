import Authentication
import Client
import Cryptography
import Testing
import Vocabulary
import ZooKeeper

struct ZooKeeperLoginTests {
    private let read: ZooKeeperRequest = .getData(ReadRequest(path: "/a"))

    /// Answers the client's SASL requests, and fails on any other request before the last of them.
    private func serveLogin(_ world: inout ScriptedServer, password: String) throws {
        var server = DigestMD5Server(.zooKeeper, passwords: ["alice": password], entropy: .system)
        for _ in 0..<2 {
            let requests = try world.requests()
            guard requests.count == 1, case .sasl(let token) = requests[0].request else {
                throw SASLFailure(reason: "Unexpected requests: \(requests)")
            }
            switch server.step(token ?? []) {
            case .challenge(let reply), .authenticated(_, let reply):
                world.reply(requests[0].xid, .token(reply))
            case .failed: world.reply(requests[0].xid, .failure(.authFailed))
            }
        }
    }

    @Test func `requests wait for the login, on every connection`() throws {
        var world = try ScriptedServer("a,b") { $0.sasl = ("alice", "secret") }
        world.wakeUp()
        for _ in 0..<2 {
            try world.welcome()
            _ = world.client.ask(read)
            #expect(world.client.state == .connecting)
            try serveLogin(&world, password: "secret")
            #expect(world.client.state == .connected(isReadOnly: false))
            #expect(try world.requests().map(\.request) == [read])
            world.cut()
        }
    }

    @Test func `a refused login ends the client and says why`() throws {
        var world = try ScriptedServer { $0.sasl = ("alice", "wrong") }
        let token = world.client.ask(read)
        world.wakeUp()
        try world.welcome()
        try serveLogin(&world, password: "secret")
        #expect(
            world.client.takeOutputs() == [
                .changed(.ended(.authFailed)), .replied(token: token, .failure(.authFailed)),
            ])
        #expect(world.client.authenticationFailure?.contains("refused") == true)
    }

    @Test func `a server that requires authentication ends a client without credentials`() throws {
        var world = try ScriptedServer()
        _ = world.client.ask(read)
        world.wakeUp()
        try world.welcome()
        world.reply(1, .failure(.sessionClosedRequireSaslAuth))
        #expect(world.client.state == .ended(.authFailed))
        #expect(world.client.authenticationFailure == "The server requires authentication.")
    }
}
