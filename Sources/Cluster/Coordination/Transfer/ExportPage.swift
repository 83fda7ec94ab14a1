package import Vocabulary

/// One response of an export, and one block of a backup file.
package struct ExportPage: Sendable {
    package let number: Int32
    /// All pages show the tree at this zxid.
    package let zxid: Int64
    /// The broker's `zookeeper.jute.maxbuffer`, by which an import sizes its requests.
    package let requestBytesMax: Int
    package internal(set) var nodes: [ArchivedZnode] = []
    /// Znodes that the client may not read, redacted and without their descendants.
    package internal(set) var denied: [ArchivedZnode] = []
    package internal(set) var isLast: Bool = false
}

extension ExportPage {
    package func encode() -> [UInt8] {
        var out = FieldWriter()
        out.putVersion()
        out.put(zigzag: number)
        out.put(zigzag: zxid)
        out.put(zigzag: Int64(requestBytesMax))
        out.put(nodes) { $1.encode(to: &$0) }
        out.put(denied) { $1.encode(to: &$0) }
        out.put(isLast)
        return out.bytes
    }

    package init(decoding bytes: [UInt8]) throws(FieldError) {
        var input = FieldReader(slice: bytes[...])
        try input.version()
        number = try input.zigzag32()
        zxid = try input.zigzag64()
        requestBytesMax = Int(try input.zigzag32())
        nodes = try ArchivedZnode.list(from: &input)
        denied = try ArchivedZnode.list(from: &input)
        isLast = try input.boolean()
        try input.end()
    }
}
