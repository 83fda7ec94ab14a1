import BrokerRuntime
import CoordinatorRuntime
package import GroupAPIs
import Groups
import Messages
import Metadata
import Partitions
package import Requests
import Shares
package import Vocabulary

/// The operations of the group coordinator that involve a share group's queues at the share coordinator.
package final class ShareGroupAdmin: ShareGroupDeleter {
    /// Each group's queues are checked again after this long, in case a delayed request has deleted them.
    private static let recheckMs: Int64 = 30_000
    private static let noMemory: ShareError = ShareError(
        .coordinatorNotAvailable,
        "The share coordinator has no memory for new queues. Delete unused share groups, or raise share.coordinator.memory.max.bytes."
    )

    private let loop: LoopEnvironment
    private let groups: GroupCoordinator
    private let client: ShareStateClient
    /// The partition counts that queues were created for, or are being created for.
    private var initialized: [ExactText: [TopicID: Int32]] = [:]
    private var recheckTimer: LoopTimers.Timer?

    package init(loop: LoopEnvironment, groups: GroupCoordinator, client: ShareStateClient) {
        self.loop = loop
        self.groups = groups
        self.client = client
    }

    var isEnabled: Bool { loop.topology.image.supportsShareGroups }

    /// Creates the queues for a member's assignment. A partition leader that comes earlier retries.
    func initialize(_ assignment: [TopicID: Int32], of group: String, in shard: GroupCoordinator.Shard) {
        let missing = assignment.filter { $0.value > initialized[group]?[$0.key] ?? 0 }
        if missing.isEmpty { return }
        initialized[group, default: [:]].merge(missing) { $1 }
        if recheckTimer == nil {
            recheckTimer = loop.timers.schedule(at: loop.now.adding(milliseconds: Self.recheckMs)) {
                [unowned self] in
                (initialized, recheckTimer) = ([:], nil)
            }
        }
        var request = AlterShareStateRequest(groupId: group)
        request.topics = missing.sorted { $0.key < $1.key }.map {
            AlterShareStateRequest.Topic(topicId: $0.0, partitionCount: $0.1)
        }
        let isWanted = { [groups] in groups.runtime.isCurrent(shard) && shard.machine.shares.contains(group) }
        client.callWithRetry(request, about: group, error: \.errorCode, isStillWanted: isWanted) {
            [unowned self] in
            if $0?.errorCode != 0 { initialized[group] = nil }
        }
    }

    /// Changes queues that no member of the group reads.
    /// - Parameter creates: a missing group is created.
    func alter(
        _ request: AlterShareStateRequest, creates: Bool,
        completion: @escaping (Result<AlterShareStateResponse, ShareError>) -> Void
    ) {
        let group = request.groupId
        let shard: GroupCoordinator.Shard
        switch groups.runtime.shard(for: group, writes: true) {
        case .failure(let error): return completion(.failure(ShareError(error)))
        case .success(let found): shard = found
        }
        func obstacle(creates: Bool) -> ShareError? {
            guard groups.runtime.isCurrent(shard) else { return ShareError(.notCoordinator) }
            return shard.machine.shares.errorForChange(
                of: group, creates: creates, topics: request.topics.map(\.topicId)
            ).map { ShareError($0, $1) }
        }
        if let error = obstacle(creates: creates) { return completion(.failure(error)) }
        groups.runtime.flush(shard)
        afterCommit(of: group, in: shard) { [unowned self] error in
            if let error { return completion(.failure(ShareError(error))) }
            client.callWithRetry(
                request, about: group, error: \.errorCode, isStillWanted: { obstacle(creates: false) == nil }
            ) { [unowned self] response in
                initialized[group] = nil
                guard let response else {
                    return completion(
                        .failure(obstacle(creates: false) ?? ShareError(.coordinatorNotAvailable)))
                }
                let code = ErrorCode(rawValue: response.errorCode) ?? .unknownServerError
                if code == .throttlingQuotaExceeded { return completion(.failure(Self.noMemory)) }
                completion(code == .none ? .success(response) : .failure(ShareError(code)))
            }
        }
    }

    /// The queues go first, so that none outlives its group.
    package func delete(_ group: String, completion: @escaping (ErrorCode) -> Void) {
        let request = AlterShareStateRequest(groupId: group, deletesGroup: true)
        alter(request, creates: false) { [unowned self] result in
            if case .failure(let error) = result { return completion(error.code) }
            switch groups.runtime.shard(for: group, writes: true) {
            case .failure(let error): completion(error)
            case .success(let shard):
                shard.machine.shares.deleteIfEmpty(group)
                groups.runtime.flush(shard)
                afterCommit(of: group, in: shard) { completion($0 ?? .none) }
            }
        }
    }

    private func afterCommit(
        of group: String, in shard: GroupCoordinator.Shard, completion: @escaping (ErrorCode?) -> Void
    ) {
        guard groups.runtime.isCurrent(shard) else { return completion(.coordinatorNotAvailable) }
        groups.runtime.afterCommit(of: shard.state(of: group), timeoutMs: 5000, completion: completion)
    }

    /// An unknown group has no queues.
    func describe(_ group: String, completion: @escaping (Result<[QueueSnapshot.Counts], ErrorCode>) -> Void)
    {
        if case .failure(let error) = groups.runtime.shard(for: group, writes: false) {
            return completion(.failure(error))
        }
        guard client.hasStateTopic else { return completion(.success([])) }
        let request = DescribeShareStateRequest(groupId: group)
        client.callWithRetry(request, about: group, error: \.errorCode) { response in
            let code = response.map { ErrorCode(rawValue: $0.errorCode) ?? .unknownServerError }
            completion(
                code == ErrorCode.none
                    ? .success(response!.queues) : .failure(code ?? .coordinatorNotAvailable))
        }
    }
}
