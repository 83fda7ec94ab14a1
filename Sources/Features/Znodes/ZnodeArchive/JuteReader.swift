import CZlib
import Coordination

/// A cursor over a file in ZooKeeper's serialization: big-endian numbers, and an int32 length before bytes and lists.
struct JuteReader {
    /// Its indices are positions in the file.
    private(set) var rest: ArraySlice<UInt8>

    init(_ bytes: ArraySlice<UInt8>) { rest = bytes }

    mutating func take(_ count: Int) throws -> ArraySlice<UInt8> {
        guard count >= 0, count <= rest.count else {
            throw ArchiveError("truncated or corrupt at byte \(rest.startIndex)")
        }
        let (start, end) = (rest.startIndex, rest.startIndex + count)
        defer { rest = rest[end..<rest.endIndex] }
        return rest[start..<end]
    }

    mutating func int32() throws -> Int32 {
        try take(4).withUnsafeBytes { $0.loadUnaligned(as: Int32.self).bigEndian }
    }
    mutating func int64() throws -> Int64 {
        try take(8).withUnsafeBytes { $0.loadUnaligned(as: Int64.self).bigEndian }
    }
    mutating func boolean() throws -> Bool { try take(1).first != 0 }
    /// The length of a list. A null list is empty.
    mutating func count() throws -> Int { max(0, Int(try int32())) }

    mutating func buffer() throws -> ArraySlice<UInt8>? {
        let length = try int32()
        return length == -1 ? nil : try take(Int(length))
    }

    mutating func data() throws -> [UInt8]? { try buffer().map { Array($0) } }
    mutating func string() throws -> String { String(decoding: try buffer() ?? [], as: UTF8.self) }

    mutating func acl() throws -> ACL {
        var acl: ACL = []
        for _ in 0..<(try count()) {
            acl.append(
                ACLEntry(Permissions(rawValue: try int32()), Identity(scheme: try string(), id: try string()))
            )
        }
        return acl == .open ? .open : acl
    }

    /// The magic, the format version and a database id.
    mutating func fileHeader(magic: String) throws {
        guard try take(4).elementsEqual(magic.utf8), try int32() == 2 else {
            throw ArchiveError("the file header is not that of ZooKeeper 3.4 to 3.9")
        }
        _ = try int64()
    }
}

extension ArraySlice<UInt8> {
    var adlerChecksum: Int64 { withUnsafeBufferPointer { Int64(adler32_z(1, $0.baseAddress, $0.count)) } }
    var crcChecksum: Int32 {
        withUnsafeBufferPointer { Int32(truncatingIfNeeded: crc32_z(0, $0.baseAddress, $0.count)) }
    }
}
