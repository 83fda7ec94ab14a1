/// A request. Header names are in lower case.
package struct HTTPMessage {
    package let method: String
    package let url: HTTPURL
    package var query: [String: String] = [:]
    package var headers: [String: String] = [:]
    package var body: [UInt8] = []
    /// The part of a 200 response to keep, for servers that ignore the Range header.
    package var window: Range<Int>?
    /// If the body has exactly their sum, it is received as `HTTPResponse.parts`.
    package var partSizes: [Int] = []
    /// For successful responses.
    package var responseBytesMax: Int = 16 << 20

    package init(
        method: String, url: HTTPURL, query: [String: String] = [:], headers: [String: String] = [:],
        body: [UInt8] = [], window: Range<Int>? = nil
    ) {
        self.window = window
        (self.method, self.url, self.query, self.headers, self.body) = (method, url, query, headers, body)
    }

    /// - Parameter proxy: one that forwards the request itself.
    func head(for proxy: HTTPProxy?) throws(HTTPError) -> [UInt8] {
        let target = proxy == nil ? url.path : "http://\(url.origin.authority)\(url.path)"
        var text = "\(method) \(target)\(query.isEmpty ? "" : "?")\(Text.query(query)) HTTP/1.1\r\n"
        text += "host: \(url.origin.authority)\r\nuser-agent: needletail\r\n\(proxy?.authorization ?? "")"
        if method != "GET" { text += "content-length: \(body.count)\r\n" }
        for (name, value) in headers {
            guard value.utf8.allSatisfy({ $0 >= 0x20 }) else {
                throw HTTPError(
                    .refused, "the \(name) header has a control character; check the credentials")
            }
            text += "\(name): \(value)\r\n"
        }
        return Array((text + "\r\n").utf8)
    }
}
