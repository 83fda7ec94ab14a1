/// The size limits of a request, and the API's responses to a request that exceeds one.
package enum HTTPRequestLimits {
    static let headBytesMax: Int = 16 << 10
    static let bodyBytesMax: Int = 64 << 10
    /// Enough for a record of 1 MiB in Base64.
    static let apiBodyBytesMax: Int = 2 << 20

    /// For a login, and for any body whose sender has not been identified.
    package static let anonymousBodyBytesMax: Int = 16 << 10

    /// Whether the sender must be identified before more of the body is read.
    static func needsAdmission(_ head: HTTPHeadScanner, bodyBytes: Int) -> Bool {
        head.isForAPI && head.isValid
            && (head.contentLength ?? 0 > anonymousBodyBytesMax
                || bodyBytes > anonymousBodyBytesMax + headBytesMax)
    }

    /// - Parameter bodyBytes: received so far, including chunk headers.
    /// - Returns: the response, if a request to the API is already known to be too large.
    static func refusal(of head: HTTPHeadScanner, bodyBytes: Int) -> HTTPServer.Answer? {
        guard head.isForAPI else { return nil }
        if head.byteCount > headBytesMax {
            return .error(431, "HEAD_TOO_LARGE", "The URL and headers exceed \(headBytesMax) bytes.")
        }
        // A chunked body ignores Content-Length. The margin is for chunk headers and a pipelined request.
        let isTooLarge =
            head.contentLength ?? 0 > apiBodyBytesMax || bodyBytes > apiBodyBytesMax + headBytesMax
        guard head.isComplete, isTooLarge else { return nil }
        return .error(
            413, "BODY_TOO_LARGE",
            "The request body exceeds \(apiBodyBytesMax) bytes. Send fewer records at once, or use a Kafka client."
        )
    }
}
