import BrokerRuntime
import Coordination
import MetadataLog
import Quorum
import Vocabulary
import ZooKeeper

/// Reads, from this broker's own copy of the tree, and the watches they leave.
extension ZnodeServer {
    func read(_ request: ZooKeeperRequest, xid: Int32, _ client: ZooKeeperConnection) {
        let answer: ZooKeeperReply
        do throws(CoordinationError) {
            answer = try self.answer(to: request, client)
        } catch {
            answer = .failure(ResultCode(error))
        }
        reply(client, xid: xid, answer, zxid: quorum.state.zxid)
    }

    private func answer(
        to request: ZooKeeperRequest, _ client: ZooKeeperConnection
    ) throws(CoordinationError) -> ZooKeeperReply {
        switch request {
        case .exists(let read):
            // A node that is not there can be watched for.
            if read.isWatching { watch(.data, read.path, client) }
            return .stat(ZooKeeperStat(try quorum.state.coordination.exists(read.path)))
        case .getData(let read):
            let (data, stat) = try quorum.state.coordination.data(read.path, for: client.identities)
            if read.isWatching { watch(.data, read.path, client) }
            return .data(data, ZooKeeperStat(stat))
        case .getChildren(let read):
            let (names, _) = try children(read, client)
            return .names(names)
        case .getChildren2(let read):
            let (names, stat) = try children(read, client)
            return .children(names, ZooKeeperStat(stat))
        case .getACL(let path):
            let (acl, stat) = try quorum.state.coordination.acl(path, for: client.identities)
            return .acl(acl.map { ZnodeACL($0) }, ZooKeeperStat(stat))
        case .getEphemerals(let prefix):
            return .names(quorum.state.coordination.ephemerals(of: client.session, prefix: prefix))
        case .getAllChildrenNumber(let path):
            return .count(try quorum.state.coordination.descendantCount(path, for: client.identities))
        case .multiRead(let operations): return .results(results(of: operations, client))
        case .exportZnodes(let page): return .token(try exports.page(page, for: client, of: quorum.state))
        case .whoAmI: return .identities(client.identities.map(Self.shown))
        case .checkWatches(let request): return try checkWatches(request, client, removes: false)
        case .removeWatches(let request): return try checkWatches(request, client, removes: true)
        case .addWatch(let request): return try addWatch(request, client)
        case .setWatches(let request): return setWatches(request, client)
        case .create, .delete, .setData, .setACL, .sync, .ping, .check, .multi, .reconfig, .deleteContainer, .auth,
            .sasl, .closeSession, .importZnodes:
            invariantFailed("\(request.opCode) is not a read operation")
        }
    }

    private func children(
        _ read: ReadRequest, _ client: ZooKeeperConnection
    ) throws(CoordinationError) -> (names: [String], stat: ZnodeStat) {
        let found = try quorum.state.coordination.children(
            read.path, for: client.identities, bytesMax: settings.answerBytesMax)
        if read.isWatching { watch(.children, read.path, client) }
        return found
    }

    /// What does not go into the answer any more fails.
    private func results(of operations: [MultiReadOperation], _ client: ZooKeeperConnection) -> [MultiResult] {
        // Each one's header, and an error in any case.
        var room = settings.answerBytesMax - 32 - 13 * operations.count
        return operations.map { operation in
            var result = result(of: operation, client, bytesMax: room)
            if result.size > room { result = .error(.marshallingError) }
            room -= result.size
            return result
        }
    }

    private func result(
        of operation: MultiReadOperation, _ client: ZooKeeperConnection, bytesMax: Int
    ) -> MultiResult {
        do throws(CoordinationError) {
            switch operation {
            case .getData(let read):
                let (data, stat) = try quorum.state.coordination.data(read.path, for: client.identities)
                return .data(data, ZooKeeperStat(stat))
            case .getChildren(let read):
                return .children(
                    try quorum.state.coordination.children(read.path, for: client.identities, bytesMax: bytesMax).names)
            }
        } catch {
            return .error(ResultCode(error))
        }
    }

    /// As `whoAmI` tells an identity: a digest by its user alone.
    private static func shown(_ identity: Identity) -> ClientIdentity {
        let isDigest = identity.scheme == "digest"
        let user = isDigest ? String(identity.id.unicodeScalars.prefix { $0 != ":" }) : identity.id
        return ClientIdentity(scheme: identity.scheme, user: user)
    }

    // MARK: - Watches

    /// Paths that are longer than anybody's, and their bytes that one client may watch.
    private static var longPathBytes: Int { 4 << 10 }
    private static var watchedBytesMax: Int { 16 << 20 }

    private func watch(_ kind: WatchKind, _ path: String, _ client: ZooKeeperConnection) {
        if mayWatch([path], client) { watches.add(kind, path, for: client.session) }
    }

    private func mayWatch(_ paths: [String], _ client: ZooKeeperConnection) -> Bool {
        for path in paths where path.utf8.count > Self.longPathBytes { client.watchedBytes += path.utf8.count }
        if client.watchedBytes <= Self.watchedBytesMax { return true }
        drop(client, "the client watches too many long paths")
        return false
    }

    private func checkWatches(
        _ request: WatchRequest, _ client: ZooKeeperConnection, removes: Bool
    ) throws(CoordinationError) -> ZooKeeperReply {
        guard let type = WatcherType(rawValue: request.number) else { throw .marshallingError }
        let isThere =
            removes
            ? watches.remove(type, request.path, for: client.session)
            : watches.contains(type, request.path, for: client.session)
        if !isThere { throw .noWatcher }
        return .done
    }

    private func addWatch(
        _ request: WatchRequest, _ client: ZooKeeperConnection
    ) throws(CoordinationError) -> ZooKeeperReply {
        switch request.mode {
        case .persistent: watch(.persistent, request.path, client)
        case .persistentRecursive: watch(.persistentRecursive, request.path, client)
        case nil: throw .marshallingError
        }
        return .watchAdded
    }

    /// A client that came back: what it missed it hears at once, before the answer.
    private func setWatches(_ request: SetWatchesRequest, _ client: ZooKeeperConnection) -> ZooKeeperReply {
        let paths = request.data + request.exist + request.child + request.persistent + request.persistentRecursive
        guard mayWatch(paths, client) else { return .failure(.badArguments) }
        var former = FormerWatches()
        former.data = request.data
        former.exists = request.exist
        former.children = request.child
        former.persistent = request.persistent
        former.persistentRecursive = request.persistentRecursive
        let events = watches.renew(
            former, for: client.session, since: request.relativeZxid, in: quorum.state.coordination)
        for event in events { tell(event, client, zxid: -1) }
        return .done
    }

    /// What a transaction changed, to those who watch, before any answer that shows it.
    func notify(_ changes: [ZnodeChange], zxid: Int64) {
        for fired in watches.fire(changes) {
            guard let client = clients.client(ofSession: fired.watcher),
                quorum.state.coordination.mayRead(fired.event.acl, client.identities)
            else { continue }
            tell(fired.event, client, zxid: zxid)
        }
    }

    private func tell(_ event: WatchEvent, _ client: ZooKeeperConnection, zxid: Int64) {
        guard let kind = WatcherEvent.Kind(rawValue: event.kind.rawValue) else {
            invariantFailed("watch event \(event.kind) has no wire code")
        }
        guard clusterAccess.maySeeEvents(at: event.path, client) else { return }
        if Canary.losesEvents.isChosen, zxid % 8 == 0 { return }
        if client.connection.output.byteCount > 2 * settings.answerBytesMax {
            return drop(client, "the client reads its watch events too slowly")
        }
        write(WatcherEvent(kind, path: event.path).notificationFrame(zxid: zxid), to: client)
    }
}
