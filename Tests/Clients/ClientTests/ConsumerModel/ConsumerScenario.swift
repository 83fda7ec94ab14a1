import Client
import ClientSessions
import Vocabulary

/// One seed's interleaving of an application's calls with faults. Each seed uses only some of the actions, so that
/// those meet often.
final class ConsumerScenario {
    private enum Commits: CaseIterable { case automatic, manual, transactional }
    private enum Action: CaseIterable {
        case read, poll, exchange, wait, seek, commit, rebalance
        case throwError, commitRecord, pause, shutDown, close, crash
        case otherMember, fence, expire, delay, disconnect, refuse, elect, truncate, retain, recreate
    }

    private(set) var trace: [String] = []
    private let cluster: ModelCluster
    private let ledgers: [ConsumerLedger]
    private let commits: Commits
    private var settings: ConsumerSettings
    private var chance: SeededGenerator
    private var application: ModelApplication!
    private var now: Instant = Instant(nanoseconds: 0)
    private var stored: [ReadPosition?] = []

    init(seed: UInt64) {
        chance = SeededGenerator(seed: seed)
        cluster = ModelCluster(partitions: seed % 4 == 0 ? 2 : 1)
        ledgers = cluster.logs.map(ConsumerLedger.init)
        commits = Commits.allCases[Int(seed % 3)]
        settings = ConsumerSettings(topics: Int.random(in: 0..<3, using: &chance) == 0 ? [] : ["t"])
        var group = ConsumerSettings.Group(name: "g", memberID: "m")
        (group.isClassic, group.commitsAutomatically) = (random(3) == 0, commits == .automatic)
        (group.sessionTimeoutMs, group.processingTimeoutMs) = (1500, 4000)
        settings.group = commits == .automatic && random(8) == 0 ? nil : group
        settings.reportsRebalances = random(2) == 0
        trace = [
            "\(commits), topics: \(settings.topics), group: \(settings.group != nil), classic: \(group.isClassic), events: \(settings.reportsRebalances)"
        ]
    }

    var violation: String? { ledgers.lazy.compactMap(\.violation).first }
    private var session: ConsumerSession { application.session }

    func run(steps: Int) throws {
        var actions: [Action] = [.read, .read, .poll, .poll, .exchange, .seek, .seek, .commit, .rebalance]
        actions += Action.allCases.filter { _ in random(3) == 0 }
        actions += [.throwError, .fence, .rebalance].filter { _ in random(2) == 0 }
        restart()
        for _ in 0..<steps where violation == nil {
            for ledger in ledgers where ledger.isExhausted { ledger.produce(random(7)) }
            let action = actions[random(actions.count)]
            trace.append("\(action)")
            try perform(action, in: random(ledgers.count))
            check()
            if session.isClosed { didClose() }
        }
        if violation == nil { try recover() }
    }

    private func random(_ count: Int) -> Int { Int.random(in: 0..<count, using: &chance) }

    private func perform(_ action: Action, in index: Int) throws {
        let ledger = ledgers[index]
        switch action {
        case .read: try application.read(1 + random(3), at: now)
        case .poll:
            for attempt: Int64 in 0..<5 {
                try application.read(2 + random(2), at: now)
                guard application.isWaiting || application.event?.kind == .assigned else { break }
                if attempt % 2 == 1 { try advance(ms: attempt * 170, rounds: 30) }
            }
        case .exchange: try advance(ms: 0, rounds: random(4))
        case .wait: try advance(ms: 510, rounds: 30)
        case .seek: application.seek(index, to: target(in: ledger))
        case .commit: try commit()
        case .rebalance:
            assign(Set(ledgers.indices.filter { _ in random(3) > 0 }))
            if random(2) == 0 { try advance(ms: 510, rounds: 2 + random(8)) }
        case .throwError:
            commits == .transactional ? application.endTransaction() : application.throwFromHandler()
        case .commitRecord:
            guard commits != .transactional, let record = ledger.pending.randomElement(using: &chance) else {
                return
            }
            application.commit(record, in: index, at: now)
        case .pause: application.setPaused(random(3) == 0, index)
        case .shutDown where random(3) == 0: application.shutDownGracefully()
        case .close where random(3) == 0:
            application.close(at: now)
            try advance(ms: 0, rounds: random(20))
        case .crash where random(4) == 0: restart()
        case .otherMember where application.isOwnedElsewhere(index): ledger.processElsewhere(Int64(random(4)))
        case .fence where !settings.topics.isEmpty:
            cluster.group.removeMember()
            try advance(ms: 510, rounds: random(10))
        case .expire: try advance(ms: 1600, rounds: 0)
        case .delay:
            cluster.delay = cluster.delay == nil ? ([1, 2, 3, 8, 8, 9, 68][random(7)], random(2) == 0) : nil
        case .disconnect:
            for link in cluster.disconnect() {
                try cluster.run(session.step(.closed(link, reason: "reset"), at: now), at: now)
            }
        case .refuse:
            cluster.refusal =
                [.requestTimedOut, .notCoordinator, .unknownTopicId, .groupAuthorizationFailed][random(4)]
        case .elect: ledger.log.elect(losing: 0)
        case .truncate where random(2) == 0:
            ledger.log.elect(losing: random(8))
            ledger.discard(from: .max)
            ledger.produce(random(9))
        case .retain where random(2) == 0:
            ledger.log.deleteOldest(Int64(random(4)))
            ledger.discard(from: .max)
        case .recreate where random(4) == 0:
            cluster.recreateTopic()
            for ledger in ledgers { ledger.discard(from: .max) }
        default: trace.removeLast()
        }
    }

    private func target(in ledger: ConsumerLedger) -> ReadStart {
        switch random(8) {
        case 0: .beginning
        case 1: .end
        case 2: .timestamp(Timestamp(milliseconds: Int64(random(Int(ledger.log.nextID) + 1))))
        case 3, 4: .offset(Offset(Int64(random(Int(ledger.log.end) + 2))))
        default: .offset(Offset(ledger.pending.last?.offset ?? ledger.log.resumeOffset))
        }
    }

    private func commit() throws {
        guard settings.group != nil else { return }
        if session.unresolvedSeek != nil { try advance(ms: 0, rounds: 12) }
        guard commits == .transactional else { return application.commit(at: now) }
        application.commitTransaction(isStored: random(5) > 0, isAcknowledged: random(5) > 0)
    }

    private func assign(_ indexes: Set<Int>) {
        trace.append("\(indexes.sorted())")
        cluster.group.rebalance(to: Set(indexes.map { Int32($0) }))
        if settings.topics.isEmpty { application.assign(indexes) }
    }

    private func advance(ms: Int64, rounds: Int) throws {
        now = now.adding(milliseconds: ms)
        try cluster.run(session.step(.woke, at: now), at: now)
        check()
        for _ in 0..<rounds where !session.isClosed {
            let hasMoved = try cluster.exchangeFrames(at: now) { link, frame in
                let effects = frame.map { session.receive($0.span.bytes, on: link, at: now) }
                try cluster.run(effects ?? session.step(.opened(link), at: now), at: now)
            }
            check()
            if !hasMoved { break }
        }
    }

    private func check() {
        application.observe()
        guard exchange(&stored, with: cluster.logs.map(\.committed)) != stored else { return }
        trace.append("stored \(stored.map { $0?.offset ?? -1 })")
        for ledger in ledgers { ledger.checkCommitted() }
    }

    private func didClose() {
        for ledger in ledgers where settings.group?.commitsAutomatically == true {
            ledger.checkClose()
        }
        restart()
    }

    private func restart() {
        trace.append("start")
        _ = cluster.disconnect()
        cluster.group.removeMember()
        for ledger in ledgers {
            ledger.discard()
            ledger.releaseSeek()
            ledger.didLocate()
        }
        let session = ConsumerSession(
            cluster: Cluster.Settings(bootstrap: [Endpoint(host: "h", port: 1)]), settings, at: now)
        application = ModelApplication(session, cluster, ledgers) { [unowned self] in trace.append($0) }
        assign(Set(ledgers.indices))
    }

    /// Without faults, all records are processed and all commits end.
    private func recover() throws {
        trace.append("faults end")
        (cluster.delay, cluster.refusal) = (nil, nil)
        assign(Set(ledgers.indices))
        for index in ledgers.indices {
            application.setPaused(false, index)
            ledgers[index].produce(2)
        }
        // A handler whose commit throws is called again.
        let before = application.successfulCommits
        var retries: Bool {
            commits == .manual && application.event != nil && !session.isClosing
                && application.successfulCommits == before
        }
        for _ in 0..<30 {
            try advance(ms: 510, rounds: 30)
            if session.isClosed { didClose() }
            for _ in 0..<4 where !retries { try application.read(100, at: now) }
            for index in application.outOfRange.sorted() { application.seek(index, to: .beginning) }
            if violation != nil || application.openCommits == 0 && ledgers.allSatisfy(\.owed.isEmpty) {
                return
            }
            if commits != .automatic { try commit() }
        }
        ledgers[0].require(false, "the consumer makes no progress")
    }
}
