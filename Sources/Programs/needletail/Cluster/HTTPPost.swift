import ArgumentParser
import Client
import ClientRuntime
import TLS

/// One POST without a body to a broker's HTTP listener, and its answer. Blocks.
enum HTTPPost {
    /// - Returns: the status and the body's text without its last line end.
    /// - Throws: `ExitCode` after its line was printed.
    static func send(
        to endpoint: Endpoint, _ path: String, tls: TLSContext?, authorization: String?, timeoutMs: Int64
    ) throws -> (status: Int, body: String) {
        let request =
            "POST \(path) HTTP/1.1\r\nhost: \(endpoint)\r\n\(header): yes\r\n"
            + (authorization.map { "authorization: \($0)\r\n" } ?? "") + "content-length: 0\r\nconnection: close\r\n\r\n"
        let problem: BlockingConnection.Problem
        do throws(BlockingConnection.Problem) {
            let connection = try BlockingConnection(to: endpoint, tls: tls, timeoutMs: timeoutMs)
            try connection.send(Array(request.utf8))
            if let response = parse(try connection.receiveAll()) { return response }
            problem = .closed("the response is not HTTP")
        } catch {
            problem = error
        }
        switch problem {
        case .tls(let reason):
            let remedy = reason.contains("does not use TLS") ? ". --http http://\(endpoint) sends the request and the credentials unencrypted" : ""
            throw Failure.failed("TLS handshake with \(endpoint) failed: \(reason)\(remedy)")
        case .closed where tls == nil && ListenerProbe(endpoint: endpoint).speaksTLS:
            throw Failure.failed("\(endpoint) requires TLS; use --http https://\(endpoint), and --command-config with a trust store")
        case .closed, .unreachable:
            throw Failure.unavailable("\(endpoint): \(problem); check that --http is a running broker's HTTP listener")
        }
    }

    /// Pages in a browser cannot send it to another site unasked.
    static let header = "x-needletail-admin"

    private static func parse(_ bytes: [UInt8]) -> (status: Int, body: String)? {
        let text = String(decoding: bytes, as: UTF8.self)
        let words = text.prefix { $0 != "\r\n" }.split(separator: " ")
        guard words.count >= 2, words[0].hasPrefix("HTTP/1."), let status = Int(words[1]) else { return nil }
        let lines = text.split(separator: "\r\n", omittingEmptySubsequences: false)
        guard let end = lines.firstIndex(of: "") else { return nil }
        var body = lines[(end + 1)...].joined(separator: "\r\n")
        while body.last == "\n" { body.removeLast() }
        return (status, body)
    }
}
