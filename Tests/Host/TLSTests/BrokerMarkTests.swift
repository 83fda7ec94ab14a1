import Glibc
import TLS
import Testing

struct BrokerMarkTests {
    @Test(arguments: [false, true]) func `only a broker's hello has the mark, and servers accept both`(
        isBroker: Bool
    ) throws {
        let authority = try TestAuthority()
        let context = try TLSContext(authority.anonymous, role: .client, isBroker: isBroker)
        var pair: [Int32] = [-1, -1]
        try #require(socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0, &pair) == 0)
        defer { for descriptor in pair { close(descriptor) } }
        #expect(
            TLSSession(context: context, descriptor: pair[0], peerHost: "broker.example").handshake()
                == .wantsRead)
        var hello = [UInt8](repeating: 0, count: BrokerMark.prefixBytes)
        let count = recv(pair[1], &hello, BrokerMark.prefixBytes, 0)
        let found = (0...count).map { BrokerMark.isPresent(in: hello[..<$0]) }
        #expect(found.last == isBroker && !found[..<50].contains(true))
        #expect(
            context.handshakeProblem(with: try TLSContext(authority.settings(.server, "b"), role: .server))
                == nil)
    }
}
