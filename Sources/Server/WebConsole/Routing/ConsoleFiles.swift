import CAssets
import Cryptography
import HTTPServing
import Vocabulary

/// Serves the console's embedded files.
enum ConsoleFiles {
    private static let policy: String =
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
        + "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"
    private static let types: [String: String] = [
        "html": "text/html", "js": "text/javascript", "css": "text/css", "svg": "image/svg+xml",
    ]

    private static let files: [String: (asset: [UInt8], tag: String)] = {
        var assets = [nt_chart_library()]
        while let asset = nt_console_asset(assets.count - 1) { assets.append(asset.pointee) }
        return Dictionary(
            uniqueKeysWithValues: assets.map { asset in
                let digest = HashFunction.sha256.hmac(asset.contents, key: [0]).prefix(16)
                return (
                    String(cString: asset.path),
                    (asset.contents, "\"\(Base64.encode(Array(digest), alphabet: .url))\"")
                )
            })
    }()

    static func response(to request: HTTPServer.Request) -> HTTPServer.Answer? {
        let name = request.path == "/" ? "index.html" : String(request.path.dropFirst("/assets/".count))
        guard let (bytes, tag) = files[name],
            let type = name.split(separator: ".").last.flatMap({ types[String($0)] })
        else { return nil }
        let isCached = request.headers["if-none-match"].contains(tag)
        var response = HTTPServer.Answer(
            status: isCached ? 304 : 200, contentType: "\(type); charset=utf-8", bytes: isCached ? [] : bytes)
        response.headers = [
            ("etag", tag), ("cache-control", "no-cache"), ("content-security-policy", policy),
            ("referrer-policy", "same-origin"),
        ]
        return response
    }
}
