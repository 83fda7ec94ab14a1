import ArgumentParser
import ClientRuntime
import CommandSupport
import JSONValues
import Vocabulary
import ZooKeeper

struct ZnodeCreate: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "create", abstract: "Create a znode and print its path.",
        discussion: """
            With --ephemeral, the command keeps its session open until it is interrupted. The znode is \
            deleted when the session ends.

            Examples:
              needletail znode create /app/config 'retries=3' --parents
              needletail znode create /app/jobs/job- --sequential
              needletail znode create /app/leader "$HOSTNAME" --ephemeral
              needletail znode create /app/cache --ttl-ms 60000
              needletail znode create /app/secret x --acl digest:ann:HASH:cdrwa --acl world:anyone:r
            """)

    @Argument(help: "The znode path.") var path: String
    @OptionGroup var data: ZnodeData
    @OptionGroup var options: ZnodeOptions
    @Flag(help: "Create an ephemeral znode, and keep it until interrupted.") var ephemeral = false
    @Flag(help: "Append a ten-digit sequence number to the name.") var sequential = false
    @Flag(help: "Create a container, which is deleted once its last child is deleted.") var container = false
    @Option(
        help: ArgumentHelp(
            "Delete the znode once it has no children and is unmodified for this long.", valueName: "ms")
    )
    var ttlMs: Int64?
    @Option(
        help: ArgumentHelp(
            "An ACL entry with permissions from cdrwa. May be repeated. (default: world:anyone:cdrwa)",
            valueName: "scheme:id:perms"))
    var acl: [ZnodeACLArgument] = []
    @Flag(help: "Create missing parent znodes.") var parents = false
    @Flag(help: "Succeed without changes if the znode already exists.") var ifNotExists = false
    @Option(help: "Output format.") var format = ZnodeFormat.text

    func validate() throws {
        // The name of a sequential node may be its number alone.
        try ZnodeText.check(sequential && path.exact.hasSuffix("/") ? path + "0" : path)
        if container, ephemeral || sequential || ttlMs != nil {
            throw ValidationError("--container cannot be used with --ephemeral, --sequential or --ttl-ms.")
        }
        if ephemeral, ttlMs != nil {
            throw ValidationError("--ephemeral and --ttl-ms cannot be used together.")
        }
        if let ttlMs, ttlMs < 1 { throw ValidationError("--ttl-ms must be at least 1.") }
    }

    func run() throws {
        let session = try ZnodeSession(options)
        defer { session.close() }
        let bytes = try data.bytes()
        if parents { try makeParents(session) }
        let reply = try session.call(.create(request(bytes)), acceptsExisting: ifNotExists && !ephemeral)
        switch reply {
        case .created(let created, let stat): report(created, stat)
        case .failure(.nodeExists) where ifNotExists:
            if format == .text { print("\(path) already exists") } else { report(path, nil) }
            return
        case .failure(.noNode) where !parents:
            throw Failure.failed("\(path): \(ResultCode.noNode): the parent znode does not exist; pass --parents to create it")
        default: throw ZnodeText.unexpected(reply, path)
        }
        guard ephemeral else { return }
        complain("keeping the ephemeral znode until this command is interrupted")
        session.tellsOfConnection = true
        try session.hold()
    }

    private func request(_ bytes: [UInt8]) -> CreateRequest {
        let mode: CreateMode
        let opCode: OpCode
        switch (container, ttlMs != nil, ephemeral, sequential) {
        case (true, _, _, _): (mode, opCode) = (.container, .createContainer)
        case (_, true, _, false): (mode, opCode) = (.persistentWithTTL, .createTTL)
        case (_, true, _, true): (mode, opCode) = (.persistentSequentialWithTTL, .createTTL)
        case (_, _, true, false): (mode, opCode) = (.ephemeral, .create2)
        case (_, _, true, true): (mode, opCode) = (.ephemeralSequential, .create2)
        case (_, _, false, false): (mode, opCode) = (.persistent, .create2)
        case (_, _, false, true): (mode, opCode) = (.persistentSequential, .create2)
        }
        return CreateRequest(
            opCode, path: path, data: bytes, acl: acl.isEmpty ? ZnodeACL.open : acl.map(\.acl), mode: mode,
            ttlMs: ttlMs ?? 0)
    }

    private func makeParents(_ session: ZnodeSession) throws {
        var parent = ""
        for part in path.exact.split(separator: "/").dropLast(path.exact.hasSuffix("/") ? 0 : 1) {
            parent += "/" + part
            let reply = try session.call(.create(CreateRequest(path: parent)), acceptsExisting: true)
            switch reply {
            case .created, .failure(.nodeExists): continue
            // Who may not create here may still find that it exists.
            case .failure(.noAuth):
                guard case .stat = try session.call(.exists(ReadRequest(path: parent))) else {
                    throw ZnodeText.failure(.noAuth, parent)
                }
            default: throw ZnodeText.unexpected(reply, parent)
            }
        }
    }

    /// At once, not when the program ends: who reads the path of an ephemeral node from a pipe needs it while the node lives.
    private func report(_ created: String, _ stat: ZooKeeperStat?) {
        var output = Output()
        switch format {
        case .text: output.append(line: TerminalLine(znode: created))
        case .json:
            let fields: [(String, JSON)] = [
                ("path", .string(created)), ("created", .bool(stat != nil)),
                ("stat", stat.map(ZnodeText.json) ?? .null),
            ]
            output.append(line: JSON.object(fields))
        }
        output.flush()
    }
}
