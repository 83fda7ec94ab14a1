import CAssets
import CVersion
import CommandSupport
import Cryptography
import JSONValues
import Vocabulary

/// The HTML report: the files of `CAssets/report`, Chart.js and the results, in one page.
struct ReportPage {
    struct Entry {
        /// Nil leaves the name to the page, which uses the result's label or the file's name.
        var name: String?
        var file: String?
        let result: JSON
    }

    var title: String?
    let entries: [Entry]

    var bytes: [UInt8] {
        let assets = (0...).lazy.map { nt_report_asset($0)?.pointee }.prefix { $0 != nil }.compactMap { $0 }
        func texts(_ suffix: String) -> [String] {
            assets.filter { String(cString: $0.path).hasSuffix(suffix) }.map(Self.text)
        }
        let style = texts(".css").joined()
        let library = Self.text(nt_chart_library())
        let script = texts(".js").joined(separator: "\n")
        let policy = [
            "default-src 'none'", "script-src \(Self.hash(library)) \(Self.hash(script))",
            "style-src \(Self.hash(style))", "base-uri 'none'", "form-action 'none'",
            "require-trusted-types-for 'script'",
        ]
        let parts: [Substring: String] = [
            "<!-- policy -->":
                "<meta http-equiv=\"Content-Security-Policy\" content=\"\(policy.joined(separator: "; "))\">",
            "<!-- style -->": "<style>\(style)</style>",
            "<!-- data -->": "<script id=\"data\" type=\"application/json\">\(data)</script>",
            "<!-- library -->": "<script id=\"library\">\(library)</script>",
            "<!-- script -->": "<script>\(script)</script>",
        ]
        // Only the template's own lines are replaced, so a label cannot act as a placeholder.
        let lines = texts(".html").joined().split(separator: "\n").map { parts[$0] ?? String($0) }
        return Array((lines.joined(separator: "\n") + "\n").utf8)
    }

    /// JSON without `<`, so that no text can end the script element or start a comment in it.
    private var data: String {
        func optional(_ text: String?) -> JSON { text.map { .string($0) } ?? .null }
        let results: [JSON] = entries.map {
            .object([("name", optional($0.name)), ("file", optional($0.file)), ("result", $0.result)])
        }
        let json = JSON.object([
            ("title", optional(title)), ("version", .string(String(cString: nt_release_number()))),
            ("entries", .array(results)),
        ])
        let pieces = Array(json.description.utf8).split(
            separator: UInt8(ascii: "<"), omittingEmptySubsequences: false)
        return pieces.map { String(decoding: $0, as: UTF8.self) }.joined(separator: "\\u003c")
    }

    /// Without carriage returns, which a browser removes before it checks the hash.
    private static func text(_ asset: nt_asset) -> String {
        let bytes = UnsafeBufferPointer(start: asset.bytes, count: asset.count)
        return String(decoding: bytes.filter { $0 != UInt8(ascii: "\r") }, as: UTF8.self)
    }

    private static func hash(_ text: String) -> String {
        "'sha256-\(Base64.encode(HashFunction.sha256.hash(Array(text.utf8))))'"
    }
}
