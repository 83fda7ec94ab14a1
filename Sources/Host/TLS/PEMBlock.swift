/// One `-----BEGIN …-----` section of PEM text, restored to the line layout that OpenSSL requires. A properties
/// file joins continued lines, so its PEM arrives on one line.
struct PEMBlock {
    let label: String
    let bytes: [UInt8]

    /// - Returns: nil if a block has no end.
    static func all(in text: [UInt8]) -> [PEMBlock]? {
        var blocks: [PEMBlock] = []
        var position = 0
        while let begin = find("-----BEGIN ", in: text, from: position) {
            guard let dashes = find("-----", in: text, from: begin.upperBound) else { return nil }
            let label = String(decoding: text[begin.upperBound..<dashes.lowerBound], as: UTF8.self)
            guard let end = find("-----END \(label)-----", in: text, from: dashes.upperBound) else {
                return nil
            }
            var bytes = Array(text[begin.lowerBound..<dashes.upperBound])
            bytes += lines(text[dashes.upperBound..<end.lowerBound])
            bytes += text[end]
            blocks.append(PEMBlock(label: label, bytes: bytes + [10]))
            position = end.upperBound
        }
        return blocks
    }

    var isCertificate: Bool { label == "CERTIFICATE" || label == "TRUSTED CERTIFICATE" }
    var isPrivateKey: Bool { label.hasSuffix("PRIVATE KEY") }
    var isEncrypted: Bool { label.hasPrefix("ENCRYPTED") || bytes.contains(UInt8(ascii: ":")) }

    private static func lines(_ body: ArraySlice<UInt8>) -> [UInt8] {
        var words = body.split { $0 <= 32 }[...]
        var lines: [UInt8] = [10]
        // A key in the traditional encrypted format has headers (RFC 1421), followed by an empty line.
        while words.count >= 2, words.first?.last == UInt8(ascii: ":") {
            lines += words.removeFirst()
            lines.append(32)
            lines += words.removeFirst()
            lines.append(10)
        }
        if lines.count > 1 { lines.append(10) }
        let base64 = Array(words.joined())
        for start in stride(from: 0, to: base64.count, by: 64) {
            lines += base64[start..<min(start + 64, base64.count)]
            lines.append(10)
        }
        return lines
    }

    private static func find(_ marker: String, in text: [UInt8], from start: Int) -> Range<Int>? {
        let marker = Array(marker.utf8)
        var index = start
        while index + marker.count <= text.count {
            if text[index] == marker[0], text[index...].starts(with: marker) {
                return index..<index + marker.count
            }
            index += 1
        }
        return nil
    }
}
