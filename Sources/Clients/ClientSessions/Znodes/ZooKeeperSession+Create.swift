package import Vocabulary
package import ZooKeeper

extension ZooKeeperSession {
    /// Creates the znode at most once, after its missing parents.
    package func create(
        _ request: CreateRequest, by deadline: Instant, isWanted: @escaping () -> Bool,
        then finish: @escaping Completion<Reply>
    ) {
        var call = ZnodeCall(.create(request), retriesMax: 0, deadline: deadline)
        call.isWanted = isWanted
        create(request.path, call, then: finish)
    }

    /// Goes upwards from the znode, because the client may lack the permission to create the parents that exist.
    private func create(_ path: String, _ call: ZnodeCall, then finish: @escaping Completion<Reply>) {
        send(call) { [unowned self] result in
            let parent = String(
                decoding: path.utf8[..<(path.utf8.lastIndex(of: UInt8(ascii: "/")) ?? path.startIndex)],
                as: UTF8.self)
            guard case .success((.failure(.noNode), _)) = result, !parent.isEmpty else {
                return finish(result)
            }
            var parentCall = call
            (parentCall.request, parentCall.retriesMax) = (
                .create(CreateRequest(path: parent, data: [])), .max
            )
            create(parent, parentCall) { [unowned self] result in
                guard case .success((let reply, _)) = result, reply.code == .ok || reply.code == .nodeExists
                else { return finish(result) }
                // Another client may delete the empty parent again.
                create(path, call, then: finish)
            }
        }
    }
}

extension ResultCode {
    /// The request may succeed when it is sent again.
    package var isTemporary: Bool {
        [.connectionLoss, .sessionExpired, .sessionMoved, .operationTimeout, .requestTimeout, .throttledOp]
            .contains(self)
    }
}
