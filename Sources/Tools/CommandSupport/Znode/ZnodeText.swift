package import ArgumentParser
package import JSONValues
import Vocabulary
package import ZooKeeper

/// How nodes and failures are put in words.
package enum ZnodeText {
    /// The line of a failed request, as the end of the program.
    package static func failure(_ code: ResultCode, _ path: String) -> ExitCode {
        Failure.failed("\(path): \(explain(code))")
    }

    package static func explain(_ code: ResultCode) -> String {
        guard let words = words[code] else { return "\(code)" }
        return "\(code): \(words)"
    }

    /// A reply of another kind than the request can have.
    package static func unexpected(_ reply: ZooKeeperReply, _ path: String) -> ExitCode {
        if case .failure(let code) = reply { return failure(code, path) }
        return Failure.failed("\(path): the server's response type does not match the request")
    }

    private static let words: [ResultCode: String] = [
        .noNode: "the znode or its parent does not exist", .nodeExists: "the znode already exists",
        .badVersion: "the znode's version does not match", .notEmpty: "the znode has children",
        .noAuth: "permission denied; pass credentials with --auth or --command-config",
        .noChildrenForEphemerals: "an ephemeral znode cannot have children",
        .badArguments: "invalid path, or invalid operation for this znode", .invalidACL: "not a valid ACL",
        .notReadOnly: "the server has no quorum and is read-only",
        .unimplemented: "the server does not support this operation", .quotaExceeded: "quota exceeded",
        .sessionExpired: "the session has expired",
        .marshallingError: "the server could not decode the request",
    ]

    /// A path that can be a node's.
    package static func check(_ path: String) throws {
        let names = path.exact.split(separator: "/", omittingEmptySubsequences: false).dropFirst()
        guard path.exact.hasPrefix("/"), path == "/" || !names.contains(where: \.isEmpty) else {
            throw ValidationError("'\(path)' is not a valid path. It must start with /, and must not contain // or end with /.")
        }
    }

    package static func child(_ name: String, of parent: String) -> String {
        parent == "/" ? "/" + name : parent + "/" + name
    }

    package static func json(_ stat: ZooKeeperStat) -> JSON {
        .object([
            ("czxid", .int(stat.czxid)), ("mzxid", .int(stat.mzxid)), ("pzxid", .int(stat.pzxid)),
            ("ctime", .int(stat.ctime)), ("mtime", .int(stat.mtime)), ("version", .int(Int64(stat.version))),
            ("cversion", .int(Int64(stat.cversion))), ("aversion", .int(Int64(stat.aversion))),
            ("ephemeralOwner", .int(stat.ephemeralOwner)), ("dataLength", .int(Int64(stat.dataLength))),
            ("numChildren", .int(Int64(stat.numChildren))),
        ])
    }

    package static func json(data: [UInt8]?) -> [(String, JSON)] {
        guard let data else { return [("data", .null)] }
        guard let text = JSON.text(data[...]) else { return [("dataBase64", .string(Base64.encode(Array(data[...]))))] }
        return [("data", .string(text))]
    }

    /// `name=value` lines.
    package static func lines(_ stat: ZooKeeperStat) -> [String] {
        guard case .object(let pairs) = json(stat) else { return [] }
        return pairs.map { name, value in
            if name == "ephemeralOwner" || name.hasSuffix("zxid"), case .int(let number) = value {
                return "\(name)=0x\(String(number, radix: 16))"
            }
            return "\(name)=\(value)"
        }
    }
}
