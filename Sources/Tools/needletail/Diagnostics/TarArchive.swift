import Records
import Vocabulary

/// Regular files in POSIX's ustar format.
struct TarArchive {
    private static let blockBytes: Int = 512

    private let unixTime: Int
    private var bytes: [UInt8] = []

    init(unixTime: Int) { self.unixTime = unixTime }

    mutating func add(_ name: String, _ content: [UInt8]) {
        invariant(name.utf8.count < 100, "\(name) is too long for a tar header")
        var header = [UInt8](repeating: 0, count: Self.blockBytes)
        func put(_ text: String, at offset: Int) {
            header.replaceSubrange(offset..<offset + text.utf8.count, with: text.utf8)
        }
        func put(_ number: Int, digits: Int, at offset: Int) {
            let octal = String(number, radix: 8)
            put(String(repeating: "0", count: digits - octal.count) + octal + "\0", at: offset)
        }
        put(name, at: 0)
        put(0o600, digits: 7, at: 100)
        for owner in [108, 116] { put(0, digits: 7, at: owner) }
        put(content.count, digits: 11, at: 124)
        put(unixTime, digits: 11, at: 136)
        put("0", at: 156)
        put("ustar\u{0}00", at: 257)
        // The checksum counts its own field as spaces.
        put("        ", at: 148)
        put(header.reduce(0) { $0 + Int($1) }, digits: 6, at: 148)
        bytes += header + content
        bytes += repeatElement(0, count: -content.count & (Self.blockBytes - 1))
    }

    var gzipped: [UInt8] {
        let whole = bytes + [UInt8](repeating: 0, count: 2 * Self.blockBytes)
        return Array(unsafeUninitializedCapacity: CodecScratch.compressedBytesMax(.gzip, whole.count)) {
            buffer, count in
            let output = UnsafeMutableRawBufferPointer(buffer)
            count = whole.withUnsafeBytes { CodecScratch().compress($0, .gzip, level: 6, into: output) }
        }
    }
}
