import BrokerRuntime
import Coordination
import HashTreeCollections
package import Metadata
import Partitions
import Ports
import RemoteLog
import RemoteReads
import RemoteTransfers
package import Replicas
package import Vocabulary
import Znodes

/// One run of `cluster restore`. It changes only metadata and znodes: the elected replicas fetch their own data.
package final class ClusterRestore {
    /// How many earlier points are searched for what a damaged one lacks.
    private static let fallbacksMax: Int = 3
    private static let namesMax: Int = 20

    private unowned let loop: ControlEnvironment
    private unowned let controller: ControllerClient
    private let finder: PointFinder
    private let completion: (Result<RestorePlan?, MetadataError>) -> Void
    private var time: Timestamp?
    private var isDryRun: Bool = false
    private var acceptsDamage: Bool = false
    private var keepsExpired: Bool = false
    private var requiresRecords: Bool = false
    private var warnings: [String] = []

    package init(
        from location: String, loop: ControlEnvironment, controller: ControllerClient,
        completion: @escaping (Result<RestorePlan?, MetadataError>) -> Void
    ) throws(MetadataError) {
        // An interrupted restore continues where it began.
        let unfinished = loop.image.remote.schedule.restoring.flatMap(loop.image.remote.source)
        finder = try PointFinder(at: unfinished.map { $0.url ?? "" } ?? location, loop: loop) {
            completion(.failure($0))
        }
        (self.loop, self.controller, self.completion) = (loop, controller, completion)
    }

    private var steps: BucketSteps { finder.steps }

    private func fail(_ code: ErrorCode, _ message: String) {
        completion(.failure(MetadataError(code, message)))
    }

    /// - Parameters:
    ///   - history: nil if the location has only one.
    ///   - time: nil for the newest point.
    ///   - requiresRecords: nothing changes if the plan has `incompleteTopics`.
    package func restore(
        history: UUID128?, at time: Timestamp?, isDryRun: Bool, acceptsDamage: Bool, keepsExpired: Bool,
        requiresRecords: Bool
    ) {
        self.requiresRecords = requiresRecords
        self.keepsExpired = keepsExpired
        (self.time, self.isDryRun, self.acceptsDamage) = (time, isDryRun, acceptsDamage)
        finder.skipsCorruptPoints = acceptsDamage || time != nil
        let unfinished = loop.image.remote.schedule.restoring.flatMap(loop.image.remote.source)
        if let source = unfinished, let name = source.point, history ?? source.history == source.history {
            return finder.load(name, of: source.history) { [self] found in
                found.map { audit($0) }
                    ?? fail(
                        .resourceNotFound,
                        "The point of the unfinished restore is gone. Use a new, empty cluster.")
            }
        }
        // On the original, a dry run shows what its own restore point holds.
        finder.choose(history, includesOwn: isDryRun) { [self] newest in
            guard let time else { return check(newest) }
            finder.point(of: newest.history, at: time, then: check)
        }
    }

    private func check(_ candidate: StoredPoint) {
        guard candidate.point.metadataVersion <= loop.image.metadataVersion.rawValue else {
            return fail(
                .unsupportedVersion,
                "The restore point needs metadata.version \(candidate.point.metadataVersion).")
        }
        do { try loop.image.checkRestore(from: candidate.history) } catch {
            guard isDryRun else { return completion(.failure(error)) }
            warnings.append(error.message)
        }
        requireUnexpired(candidate) { [self] in isDryRun ? audit(candidate) : lease(candidate, attempt: 1) }
    }

    private func requireUnexpired(_ candidate: StoredPoint, then next: @escaping () -> Void) {
        guard time != nil, !acceptsDamage else { return next() }
        finder.isExpired(candidate) { [self] in $0 ? completion(.failure(PointFinder.expiredError)) : next() }
    }

    /// The original looks for leases after it has written a newer point, so one on the newest is in time.
    private func lease(_ candidate: StoredPoint, attempt: Int) {
        let renewal = Lease(point: candidate.name, holder: loop.image.history?.id ?? .zero).renewal(
            in: candidate.history, on: loop)
        loop.remote.send(renewal, at: finder.url) { [self] result in
            if case .failure(let error) = result {
                guard error.reason == .refused else { return steps.fail(.store(error)) }
                warnings.append(
                    "Cannot write a lease (\(error)). If the original cluster runs, it will delete objects that this one needs."
                )
                return audit(candidate)
            }
            if time != nil { return requireUnexpired(candidate) { [self] in audit(candidate) } }
            finder.newest(of: candidate.history) { [self] newer in
                if newer?.name == candidate.name { return audit(candidate) }
                guard let newer, attempt < PointFinder.attemptsMax else {
                    return fail(.requestTimedOut, "The restore point keeps changing. Try again.")
                }
                lease(newer, attempt: attempt + 1)
            }
        }
    }

    private func audit(_ stored: StoredPoint, attempt: Int = 1) {
        finder.locateAncestors(of: stored) { [self] candidate in
            RestorePointAudit(of: candidate, steps) { [self] findings in
                if findings.isEmpty { return plan(candidate) }
                guard isDryRun, time == nil else { return report(findings, of: candidate) }
                // A dry run has no lease, so the original may have moved on.
                finder.newest(of: candidate.history) { [self] newer in
                    guard let newer, newer.name != candidate.name, attempt < PointFinder.attemptsMax else {
                        return report(findings, of: candidate)
                    }
                    audit(newer, attempt: attempt + 1)
                }
            }.advance()
        }
    }

    /// Audits the few points before `candidate`, newest first, while `body` returns true.
    private func auditEarlier(
        than candidate: StoredPoint, only keys: [TopicIDPartition]?,
        _ body: @escaping (StoredPoint, RestorePointAudit.Findings) -> Bool,
        then next: @escaping () -> Void
    ) {
        var count = 0
        finder.skipsCorruptPoints = true
        finder.forEach(
            of: candidate.history,
            { [self] stored, proceed in
                guard stored.name < candidate.name else { return proceed() }
                count += 1
                finder.locateAncestors(of: stored) { [self] earlier in
                    RestorePointAudit(of: earlier, only: keys, steps) {
                        body(earlier, $0) && count < Self.fallbacksMax ? proceed() : next()
                    }.advance()
                }
            }, then: next)
    }

    private func report(_ findings: RestorePointAudit.Findings, of candidate: StoredPoint) {
        func line(_ key: TopicIDPartition) -> String {
            "\(candidate.name(of: key)) loses \(findings[key]!.losesAll ? "all" : "some of") its records: \(findings[key]!.reason)."
        }
        let damaged = findings.keys.sorted()
        guard acceptsDamage else {
            var hint = ""
            return auditEarlier(than: candidate, only: nil) { earlier, findings in
                let ageS = (candidate.point.time.milliseconds - earlier.point.time.milliseconds + 999) / 1000
                if findings.isEmpty {
                    hint =
                        " The point \(ageS) s before it has all its objects: '--at \(earlier.point.time.milliseconds) --force'."
                }
                return hint.isEmpty
            } then: { [self] in
                fail(
                    .kafkaStorageError,
                    "The restore point is incomplete. \(line(damaged[0])) Partitions affected: \(damaged.count). Put the objects back, or restore the rest with --force. '--force --dry-run' lists the losses.\(hint)"
                )
            }
        }
        var (patched, lost) = (candidate, damaged.filter { findings[$0]!.losesAll })
        func replace(_ key: TopicIDPartition, with log: RemoteLogState) {
            let newest = candidate.image.remote[key] ?? log
            patched.image.replay(
                .remote(.log(key, log.trimmed(to: newest.start).extended(to: newest.requiredEnd))),
                at: patched.image.lastOffset + 1)
        }
        auditEarlier(than: candidate, only: lost) { [self] earlier, damage in
            lost.removeAll { key in
                guard let log = earlier.image.remote[key], log.manifest != nil, damage[key]?.losesAll != true
                else { return false }
                replace(key, with: log)
                warnings.append(
                    "\(candidate.name(of: key)) is restored from an earlier point, and loses its records from offset \(log.end) on, which can split transactions: \(findings[key]!.reason)."
                )
                return true
            }
            return !lost.isEmpty
        } then: { [self] in
            for key in lost { replace(key, with: RemoteLogState()) }
            warnings += damaged.filter { !findings[$0]!.losesAll || lost.contains($0) }.map(line)
            plan(patched)
        }
    }

    private func plan(_ candidate: StoredPoint) {
        let callback = LoopCallback<(Coordination, Int64)>(on: .control) { [self] znodes in
            steps.run { [configs = loop.effectiveConfigs, now = loop.turn.now.timestamp, keepsExpired] _ in
                Result {
                    try RestorePlan(
                        candidate, into: configs, znodes: znodes, now: now, keepsExpired: keepsExpired)
                }
            } then: { [self] result in
                switch result {
                case .failure(let error): fail(.invalidRequest, "The znodes cannot be restored: \(error)")
                case .success(var plan):
                    plan.warnings += Set(finder.warnings).sorted() + warnings
                    if requiresRecords, !plan.incompleteTopics.isEmpty {
                        let problem: String = Self.problem(ofIncomplete: plan.incompleteTopics)
                        guard isDryRun else {
                            return fail(.policyViolation, "Nothing was restored. " + problem)
                        }
                        plan.warnings.append(problem)
                    }
                    isDryRun ? completion(.success(plan)) : apply(plan)
                }
            }
        }
        loop.post(.quorum(ZnodeAccess.copyZnodes(callback)))
    }

    private static func problem(ofIncomplete topics: [String]) -> String {
        let more: String = topics.count > namesMax ? " and \(topics.count - namesMax) more topics" : ""
        return
            "Records of \(topics.prefix(namesMax).joined(separator: ", "))\(more) would be missing: they were not backed up, their upload was unfinished, or they are past their retention. "
            + "--dry-run has the details. Choose another point with --at, keep expired records with --keep-expired, or accept the loss with --allow-missing-records."
    }

    private func apply(_ plan: RestorePlan) {
        inSequence(
            plan.steps.dropLast(), { self.submit(.restore(plan.history, $0, isLast: false), then: $1) }
        ) { [self] in
            inSequence(plan.znodeSteps[...], importZnodes) { [self] in
                submit(.restore(plan.history, plan.steps.last ?? [], isLast: true)) { [self] in
                    loop.log(
                        .info, "Restored the cluster.",
                        [
                            ("history", "\(plan.history)"), ("restore.point.time", "\(plan.time)"),
                            ("topics", "\(plan.topics.count)"),
                        ])
                    completion(.success(plan))
                }
            }
        }
    }

    private func importZnodes(_ step: ImportStep, then next: @escaping () -> Void) {
        let callback = LoopCallback<String?>(on: .control) { [self] problem in
            guard let problem else { return next() }
            fail(.requestTimedOut, "The znodes were not restored (\(problem)). Run the restore again.")
        }
        loop.post(.quorum(ZnodeAccess.importZnodes(step, callback)))
    }

    private func submit(_ command: RemoteCommand, then next: @escaping () -> Void) {
        controller.submit(.remote(command)) { [self] outcome in
            if let error = outcome.error { completion(.failure(error)) } else { next() }
        }
    }
}
