/// A request's header fields, by lowercase name.
package struct HTTPHeaders: Sendable {
    private var values: [String: [String]] = [:]

    package init() {}

    package subscript(name: String) -> [String] { values[name] ?? [] }

    package mutating func add(name: String, value: String) {
        values[name.lowercased(), default: []].append(String(value.drop { $0 == " " || $0 == "\t" }))
    }

    /// Whether the headers describe exactly one body, the one that evhttp read (RFC 9112, section 6.3). evhttp may
    /// ignore repeated headers, unknown transfer codings, and the body of HEAD, TRACE and unknown methods.
    func hasValidFraming(bodyBytes: Int, isChunked: Bool) -> Bool {
        let lengths = self["content-length"]
        let codings = self["transfer-encoding"]
        guard lengths.count + codings.count <= 1 else { return false }
        if let coding = codings.first { return isChunked && coding.lowercased() == "chunked" }
        let length = lengths.first ?? "0"
        return length.allSatisfy(\.isNumber) && Int(length) == bodyBytes
    }

    func keepsAlive(byDefault: Bool) -> Bool {
        let list = self["connection"].joined(separator: ",").lowercased()
        let options = list.split { $0 == "," || $0.isWhitespace }
        return !options.contains("close") && (byDefault || options.contains("keep-alive"))
    }
}
