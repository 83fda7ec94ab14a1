package import Coordination
import Glibc
import Vocabulary

/// The file of `znode export`: a magic, then each `ExportPage` after its CRC-32 and its length.
package final class BackupFile {
    private static let magic: [UInt8] = Array("NTZNODES".utf8)

    private let path: String
    private let temporary: String
    private let descriptor: Int32

    /// Only its owner can read the file, and it gets its name only in `finish`.
    package init(creating path: String) throws {
        guard Files.status(path) == nil else {
            throw ArchiveError("\(path) already exists; choose another name")
        }
        self.path = path
        var template = Array((path + ".part-XXXXXX").utf8CString)
        let descriptor = mkstemp(&template)
        guard descriptor >= 0 else { throw ArchiveError(cannot: "create", path) }
        self.descriptor = descriptor
        temporary = template.withUnsafeBufferPointer { String(cString: $0.baseAddress!) }
        try write(Self.magic)
    }

    deinit {
        close(descriptor)
        unlink(temporary)
    }

    package func append(_ page: ExportPage) throws {
        let body = page.encode()
        var header = FieldWriter()
        header.put(body[...].crcChecksum)
        header.put(Int32(body.count))
        try write(header.bytes + body)
    }

    package func finish() throws {
        guard fsync(descriptor) == 0, rename(temporary, path) == 0 else {
            throw ArchiveError(cannot: "write", path)
        }
        let directory = open(SourceTree.parent(of: path)?.text ?? ".", O_RDONLY)
        defer { close(directory) }
        guard directory >= 0, fsync(directory) == 0 else {
            throw ArchiveError(cannot: "sync the directory of", path)
        }
    }

    package static func read(_ path: String) throws -> ImportSource {
        let bytes = try Files.read(path)
        guard bytes.starts(with: magic) else {
            throw ArchiveError(
                "\(path) is not a file from 'znode export'; for ZooKeeper's files, pass their directory")
        }
        var input = JuteReader(bytes[magic.count...])
        var tree = SourceTree()
        var number: Int32 = 0
        do {
            while true {
                let (checksum, body) = try (input.int32(), input.data() ?? [])
                guard body[...].crcChecksum == checksum else { throw ArchiveError("checksum mismatch") }
                let page = try ExportPage(decoding: body)
                guard page.number == number, page.isLast == input.rest.isEmpty else {
                    throw ArchiveError("missing or extra pages")
                }
                for node in page.nodes { tree.put(node) }
                if page.isLast { return try tree.finish(at: page.zxid, findings: ImportSource.Findings()) }
                number += 1
            }
        } catch {
            throw ArchiveError("cannot use the backup \(path): \(error)")
        }
    }

    private func write(_ bytes: [UInt8]) throws {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
            guard count >= 0 || errno == EINTR else { throw ArchiveError(cannot: "write", path) }
            rest = rest.dropFirst(max(0, count))
        }
    }
}
