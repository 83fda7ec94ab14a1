import CSSL
import SystemCalls

/// An empty ClientHello extension by which a broker asks a peer for an early handshake. It proves nothing.
///
/// Its type is reserved for private use, and other servers ignore it (RFC 8446 sections 4.1.2 and 11).
package enum BrokerMark {
    /// OpenSSL writes custom extensions first, so this much of a ClientHello has the mark.
    package static let prefixBytes: Int = 1024
    private static let type: Int = 0xFF6E
    /// The record header, the handshake header, the version and the random bytes.
    private static let fixedBytes: Int = 5 + 4 + 2 + 32

    static func add(to context: OpaquePointer) throws(TLSError) {
        guard SSL_CTX_add_client_custom_ext(context, UInt32(type), nil, nil, nil, nil, nil) == 1 else {
            throw .openSSL("cannot add a TLS extension")
        }
    }

    /// - Parameter hello: the first bytes of a connection.
    package static func isPresent(in hello: ArraySlice<UInt8>) -> Bool {
        var rest = hello.dropFirst(fixedBytes)
        func number(bytes count: Int) -> Int {
            defer { rest = rest.dropFirst(count) }
            return rest.prefix(count).reduce(0) { $0 << 8 | Int($1) }
        }
        func skipVector(lengthBytes: Int) {
            let length: Int = number(bytes: lengthBytes)
            rest = rest.dropFirst(length)
        }
        // The session id, the cipher suites and the compression methods precede the extensions' total length.
        for lengthBytes in [1, 2, 1] { skipVector(lengthBytes: lengthBytes) }
        rest = rest.dropFirst(2)
        while rest.count >= 4 {
            if number(bytes: 2) == type { return true }
            skipVector(lengthBytes: 2)
        }
        return false
    }
}
