import CSnappy
import CZlib
import Glibc

/// Reads directories and whole files.
enum Files {
    private static let chunkBytes: Int = 1 << 20
    private static let snappyMagic: [UInt8] = [0x82] + Array("SNAPPY".utf8) + [0]

    static func status(_ path: String) -> stat? {
        var status = stat()
        return stat(path, &status) == 0 ? status : nil
    }

    static func isDirectory(_ path: String) -> Bool { (status(path)?.st_mode ?? 0) & S_IFMT == S_IFDIR }

    static func list(_ path: String) throws -> [String] {
        guard let directory = opendir(path) else { throw ArchiveError(cannot: "list", path) }
        defer { closedir(directory) }
        var names: [String] = []
        while let entry = readdir(directory) {
            let name = UnsafeRawPointer(entry) + MemoryLayout<dirent>.offset(of: \.d_name)!
            names.append(String(cString: name.assumingMemoryBound(to: CChar.self)))
        }
        return names
    }

    /// Decompresses gzip and snappy-java streams, which ZooKeeper writes from 3.6 on.
    static func read(_ path: String) throws -> [UInt8] {
        // zlib passes other files through unchanged.
        guard let file = gzopen(path, "rb") else { throw ArchiveError(cannot: "read", path) }
        defer { gzclose(file) }
        var bytes: [UInt8] = []
        bytes.reserveCapacity(status(path)?.st_size ?? 0)
        var chunk = [UInt8](repeating: 0, count: chunkBytes)
        while case let count = gzread(file, &chunk, UInt32(chunkBytes)), count != 0 {
            guard count > 0 else { throw ArchiveError("cannot read \(String(cString: gzerror(file, nil)))") }
            bytes += chunk[..<Int(count)]
        }
        return bytes.starts(with: snappyMagic) ? try decompressSnappy(bytes) : bytes
    }

    /// A header of 16 bytes, then blocks with their lengths. snappy-java's blocks hold 32 KiB.
    private static func decompressSnappy(_ bytes: [UInt8]) throws -> [UInt8] {
        var input = JuteReader(bytes[...])
        _ = try input.take(16)
        var output: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: chunkBytes)
        while !input.rest.isEmpty {
            let block = try input.data() ?? []
            var count = chunkBytes
            guard snappy_uncompress(block, block.count, &chunk, &count) == SNAPPY_OK else {
                throw ArchiveError("corrupt snappy block")
            }
            output += chunk[..<count]
        }
        return output
    }
}
