import Ports

/// A request. Header names are in lower case.
struct HTTPMessage {
    let method: String
    let url: HTTPURL
    var query: [String: String] = [:]
    var headers: [String: String] = [:]
    var body: [UInt8] = []
    /// The part of a 200 response to keep, for servers that ignore the Range header.
    var window: Range<Int>?
    /// For successful responses.
    var responseBytesMax: Int = 16 << 20

    func head() throws(ObjectError) -> [UInt8] {
        var text = "\(method) \(url.path)\(query.isEmpty ? "" : "?")\(Text.query(query)) HTTP/1.1\r\n"
        text += "host: \(url.origin.authority)\r\nuser-agent: needletail\r\n"
        if method != "GET" { text += "content-length: \(body.count)\r\n" }
        for (name, value) in headers {
            guard value.utf8.allSatisfy({ $0 >= 0x20 }) else {
                throw ObjectError(
                    .refused, "the \(name) header has a control character; check the credentials")
            }
            text += "\(name): \(value)\r\n"
        }
        return Array((text + "\r\n").utf8)
    }
}
