import Foundation
import Platform
import TLS

/// An HTTP server on loopback that gives scripted replies in order, and then repeats the last.
final class MockServer: Sendable {
    enum Reply: Sendable {
        case raw(String)
        case closing(String)
        /// Does not read the request's body.
        case early(String)
        case trickle

        static let hang: Reply = .raw("")

        static func status(_ code: Int, _ body: String = "", header: String = "Server: mock") -> Reply {
            .raw("HTTP/1.1 \(code) X\r\n\(header)\r\nContent-Length: \(body.utf8.count)\r\n\r\n\(body)")
        }

        static func error(_ status: Int, _ code: String) -> Reply {
            .status(status, "<Error><Code>\(code)</Code></Error>")
        }
    }

    private typealias Log = Monitor<(requests: [String], connections: Int)>

    let url: String
    private let listener: Int32
    private let acceptor: HostThread
    private let log: Log

    var requests: [String] { log.withLock { $0.requests } }
    var connections: Int { log.withLock { $0.connections } }

    init(_ replies: Reply..., tls: TLSContext? = nil) {
        let (listener, log) = (
            socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0), Log(([], 0))
        )
        var address = sockaddr(
            sa_family: sa_family_t(AF_INET), sa_data: (0, 0, 127, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0))
        var size: socklen_t = 16
        precondition(bind(listener, &address, size) == 0 && listen(listener, 128) == 0)
        getsockname(listener, &address, &size)
        url =
            "http\(tls == nil ? "" : "s")://127.0.0.1:\(unsafeBitCast(address, to: sockaddr_in.self).sin_port.bigEndian)"
        (self.listener, self.log) = (listener, log)
        acceptor = HostThread("mock") {
            while case let client = accept(listener, nil, nil), client >= 0 {
                log.withLock { $0.connections += 1 }
                HostThread("mock") { Self.serve(Peer(client, tls), replies, log) }.detach()
            }
        }
    }

    deinit {
        shutdown(listener, Int32(SHUT_RDWR))
        acceptor.join()
        close(listener)
    }

    private static func serve(_ peer: Peer, _ replies: [Reply], _ log: Log) {
        while true {
            var head = ""
            while !head.hasSuffix("\r\n\r\n") {
                guard let next = peer.read(1) else { return }
                head += next
            }
            let index = log.withLock { log in
                log.requests.append(head)
                return log.requests.count - 1
            }
            let reply = replies[min(index, replies.count - 1)]
            if case .early(let text) = reply { return _ = peer.write(text) }
            let length = Int(head.components(separatedBy: "content-length: ").last!.prefix(while: \.isNumber))
            guard let body = peer.read(length ?? 0) else { return }
            log.withLock { $0.requests[index] += body }
            switch reply {
            case .raw(let text): _ = peer.write(text)
            case .closing(let text), .early(let text): return _ = peer.write(text)
            case .trickle:
                _ = peer.write("HTTP/1.1 200 OK\r\nContent-Length: 5000\r\n\r\n")
                while peer.write("x") { usleep(10_000) }
            }
        }
    }

    private final class Peer {
        private let descriptor: Int32
        private let session: TLSSession?

        init(_ descriptor: Int32, _ tls: TLSContext?) {
            self.descriptor = descriptor
            session = tls.map { TLSSession(context: $0, descriptor: descriptor, peerHost: nil) }
            while session?.handshake() == .wantsRead { usleep(1000) }
        }

        deinit { close(descriptor) }

        func read(_ count: Int) -> String? {
            var bytes = [UInt8](repeating: 0, count: count)
            let isRead = transfer(&bytes) {
                session?.read(into: $0) ?? .done(recv(descriptor, $0.baseAddress, $0.count, 0))
            }
            return isRead ? String(decoding: bytes, as: UTF8.self) : nil
        }

        func write(_ text: String) -> Bool {
            var bytes = Array(text.utf8)
            return transfer(&bytes) {
                session?.write(UnsafeRawBufferPointer($0))
                    ?? .done(send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL)))
            }
        }

        private func transfer(
            _ bytes: inout [UInt8], _ step: (UnsafeMutableRawBufferPointer) -> TLSSession.Outcome
        ) -> Bool {
            var done = 0
            while done < bytes.count {
                switch bytes.withUnsafeMutableBytes({ step(.init(rebasing: $0[done...])) }) {
                case .done(let count) where count > 0: done += count
                case .wantsRead, .wantsWrite: usleep(1000)
                default: return false
                }
            }
            return true
        }
    }
}
