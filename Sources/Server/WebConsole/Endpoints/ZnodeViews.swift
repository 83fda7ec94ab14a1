import BrokerRuntime
import ClientRuntime
import Coordination
import Host
import JSONValues
import Platform
import Server
import Vocabulary
import Znodes

/// Reads this broker's copy of the znodes as `world:anyone`: Kafka principals are not ZooKeeper identities.
struct ZnodeViews {
    private let call: APICall
    private let znodes: Coordination
    private let path: String

    init(_ call: APICall) throws {
        try PartitionQueries(call).requireDescribeCluster()
        guard call.host.access.mayReadZnodes(call.caller) else {
            throw APIError(
                403, "NO_AUTH",
                "The ZooKeeper port requires authentication, so only super.users may read znodes over HTTP.")
        }
        let copy = Monitor<Coordination?>(nil)
        let receive: @Sendable (Coordination) -> Void = { znodes in
            copy.withLock { $0 = znodes }
            copy.wakeAll()
        }
        call.host.reactor.post(.quorum(ZnodeAccess.znodes(receive)))
        guard let znodes = copy.wait(by: SystemClock.instant().adding(milliseconds: 5000), { $0 }) else {
            throw APIError(
                503, "NOT_READY", "The broker's quorum loop does not respond. GET /ready has the reason.")
        }
        (self.call, self.znodes, path) = (call, znodes, call.text("path") ?? "/")
    }

    func describe() throws -> JSON {
        let (data, stat) = try reading { try znodes.data(path, for: []) }
        let acl = try reading { try znodes.acl(path, for: []).acl }.map { entry -> JSON in
            let granted = zip(
                [.create, .delete, .read, .write, .admin].map(entry.permissions.contains), "cdrwa")
            // The hash of a digest identity would allow guessing its password.
            let id =
                entry.identity.scheme == "digest"
                ? String(entry.identity.id.prefix { $0 != ":" }) : entry.identity.id
            return [
                "scheme": .string(entry.identity.scheme), "id": .string(id),
                "permissions": .string(String(granted.filter(\.0).map(\.1))),
            ]
        }
        let description: JSON = [
            "path": .string(path), "dataSize": .of(stat.dataLength), "children": .of(stat.numChildren),
            "version": .of(stat.version),
            "childrenVersion": .of(stat.cversion), "createdAt": .int(stat.ctime),
            "modifiedAt": .int(stat.mtime), "acl": .array(acl),
            "ephemeralOwner": stat.ephemeralOwner == 0
                ? .null : .string("0x" + String(UInt64(bitPattern: stat.ephemeralOwner), radix: 16)),
        ]
        return description.adding(.object([JSON.field("data", data?[...])]))
    }

    func children() throws -> JSON {
        try call.page(try reading { try znodes.children(path, for: []).names }) { $0 }.json { name in
            let stat = try reading { try znodes.exists(path == "/" ? "/\(name)" : "\(path)/\(name)") }
            return [
                "name": .string(name), "children": .of(stat.numChildren), "dataSize": .of(stat.dataLength),
                "ephemeral": .bool(stat.ephemeralOwner != 0),
            ]
        }
    }

    private func reading<Value>(_ read: () throws -> Value) throws -> Value {
        do { return try read() } catch CoordinationError.noAuth {
            throw APIError(
                403, "NO_AUTH",
                "The ACL of \(path.prefix(300)) does not let everybody read it. Use a ZooKeeper client with credentials."
            )
        } catch is CoordinationError {
            throw APIError(404, "NO_NODE", "The znode \(path.prefix(300)) does not exist.")
        }
    }
}
