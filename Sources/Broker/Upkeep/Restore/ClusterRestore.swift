import Coordination
import HashTreeCollections
import Loops
package import Metadata
import Partitions
import Ports
import RemoteLog
package import Vocabulary

/// One run of `cluster restore`. It changes only metadata and znodes: the elected replicas fetch their own data.
package final class ClusterRestore {
    private typealias Candidate = (history: UUID128, name: String, point: RestorePoint, image: ClusterImage)

    /// A running original can replace its restore point at any time.
    private static let attemptsMax: Int = 10

    private unowned let loop: ControlEnvironment
    private unowned let controller: ControllerClient
    private let completion: (Result<RestorePlan?, MetadataError>) -> Void
    /// Nil for this cluster's own store.
    private var url: String?
    private var isDryRun: Bool = false
    private var acceptsDamage: Bool = false
    private var warnings: [String] = []

    package init(
        loop: ControlEnvironment, controller: ControllerClient,
        completion: @escaping (Result<RestorePlan?, MetadataError>) -> Void
    ) {
        (self.loop, self.controller, self.completion) = (loop, controller, completion)
    }

    private var steps: BucketSteps {
        BucketSteps(io: loop.remote) { self.fail(.kafkaStorageError, "Cannot use the object store: \($0)") }
    }

    private func fail(_ code: ErrorCode, _ message: String) {
        completion(.failure(MetadataError(code, message)))
    }

    /// - Parameter history: nil if the location has only one.
    @_optimize(none)
    package func restore(from location: String, history: UUID128?, isDryRun: Bool, acceptsDamage: Bool) {
        self.acceptsDamage = acceptsDamage
        do { try loop.image.require(.tieredStorage) } catch { return completion(.failure(error)) }
        guard loop.configs.remote.isEnabled else {
            return fail(.invalidConfig, "Tiered storage is disabled: \(ObjectError.noStore).")
        }
        (url, self.isDryRun) = (
            location.split(separator: "/") == loop.configs.remote.url.split(separator: "/") ? nil : location,
            isDryRun
        )
        let unfinished = loop.image.remote.schedule.restoring.flatMap(loop.image.remote.source)
        if let source = unfinished, let name = source.point, history ?? source.history == source.history {
            url = source.url
            return steps.point(BucketLayout(source.history).points + name, at: url) {
                self.audit((source.history, name, $0, $1))
            }
        }
        steps.send(.listDirectories(prefix: ""), at: url) { [self] listed in
            var found: [Candidate] = []
            inSequence(listed.keys.compactMap { UUID128($0) }.filter { $0 == history ?? $0 }[...]) {
                [self] id, next in
                newestPoint(of: id) {
                    if let candidate = $0 { found.append(candidate) }
                    next()
                }
            } then: { [self] in
                choose(from: found, at: location)
            }
        }
    }

    @_optimize(none)
    private func newestPoint(of history: UUID128, attempt: Int = 1, then next: @escaping (Candidate?) -> Void)
    {
        steps.list(BucketLayout(history).points, at: url) { [self] keys in
            guard let key = keys.last else { return next(nil) }
            let retrying =
                attempt < Self.attemptsMax
                ? steps.onDataLoss { _ in self.newestPoint(of: history, attempt: attempt + 1, then: next) }
                : steps
            retrying.point(key, at: url) { next((history, BucketLayout.fileName(of: key), $0, $1)) }
        }
    }

    @_optimize(none)
    private func choose(from found: [Candidate], at location: String) {
        // On the original, a dry run shows what its own restore point holds.
        var candidates = found.filter {
            $0.history != loop.image.history?.id || isDryRun && $0.image.remote.hasLogs
        }
        candidates.removeAll { old in found.contains { $0.image.remote.source(old.history)?.isOwned == true }
        }
        if candidates.contains(where: { !$0.image.topics.isEmpty }) {
            candidates.removeAll(where: \.image.topics.isEmpty)
        }
        guard let only = candidates.first else {
            if isDryRun, found.contains(where: { $0.history == loop.image.history?.id }) {
                return fail(
                    .resourceNotFound,
                    "The only restore point at \(location) is this cluster's own, and has no records yet.")
            }
            return fail(
                .resourceNotFound, "There is no matching restore point of another cluster at \(location).")
        }
        guard candidates.count == 1 else {
            let now = loop.turn.now.timestamp.milliseconds
            let lines = candidates.map { candidate in
                let origin = candidate.image.remote.sources.last.map { ", restored from \($0.history)" } ?? ""
                return
                    "\(candidate.history) (cluster \(candidate.point.clusterID), changed \((now - candidate.point.time.milliseconds) / 1000) s ago\(origin))"
            }
            return fail(
                .invalidRequest,
                "Several clusters have restore points there. Choose one with --history: \(lines.joined(separator: "; "))."
            )
        }
        guard only.point.metadataVersion <= loop.image.metadataVersion.rawValue else {
            return fail(
                .unsupportedVersion, "The restore point needs metadata.version \(only.point.metadataVersion)."
            )
        }
        do { try loop.image.checkRestore(from: only.history) } catch {
            guard isDryRun else { return completion(.failure(error)) }
            warnings.append(error.message)
        }
        isDryRun ? audit(only) : lease(only, attempt: 1)
    }

    /// The original looks for leases after it has written a newer point, so one on the newest is in time.
    @_optimize(none)
    private func lease(_ candidate: Candidate, attempt: Int) {
        let renewal = Lease(point: candidate.name, holder: loop.image.history?.id ?? .zero).renewal(
            in: candidate.history, on: loop)
        loop.remote.send(renewal, at: url) { [self] result in
            if case .failure(let error) = result {
                guard error.reason == .refused else { return steps.fail(.store(error)) }
                warnings.append(
                    "Cannot write a lease (\(error)). If the original cluster runs, it will delete objects that this one needs."
                )
                return audit(candidate)
            }
            steps.list(BucketLayout(candidate.history).points, at: url) { [self] keys in
                if keys.last.map(BucketLayout.fileName) == candidate.name { return audit(candidate) }
                newestPoint(of: candidate.history) { [self] newer in
                    guard let newer, attempt < Self.attemptsMax else {
                        return fail(.requestTimedOut, "The restore point keeps changing. Try again.")
                    }
                    lease(newer, attempt: attempt + 1)
                }
            }
        }
    }

    @_optimize(none)
    private func audit(_ candidate: Candidate, attempt: Int = 1) {
        let source = RemoteSource(history: candidate.history, url: url, point: candidate.name)
        RestorePointAudit(of: candidate.image.remote, in: source.withAncestors(in: candidate.image), steps) {
            [self] findings in
            if findings.isEmpty { return plan(candidate) }
            guard isDryRun else { return report(findings, of: candidate) }
            // A dry run has no lease, so the original may have moved on.
            newestPoint(of: candidate.history) { [self] newer in
                guard let newer, newer.name != candidate.name, attempt < Self.attemptsMax else {
                    return report(findings, of: candidate)
                }
                audit(newer, attempt: attempt + 1)
            }
        }.advance()
    }

    @_optimize(none)
    private func report(_ findings: RestorePointAudit.Findings, of candidate: Candidate) {
        var (candidate, lines) = (candidate, [String]())
        for (key, damage) in findings.sorted(by: { $0.key < $1.key }) {
            let name = "\(candidate.image.topic(key.topic)?.name ?? "")-\(key.partition)"
            lines.append(
                "\(name) loses \(damage.losesAll ? "all" : "some of") its records: \(damage.reason).")
            guard damage.losesAll, let end = candidate.image.remote[key]?.requiredEnd else { continue }
            candidate.image.replay(
                .remote(.log(key, RemoteLogState(start: end))), at: candidate.image.lastOffset + 1)
        }
        guard acceptsDamage else {
            return fail(
                .kafkaStorageError,
                "The restore point is incomplete. \(lines[0]) Partitions affected: \(lines.count). Put the objects back, or restore the rest with --force. '--force --dry-run' lists the losses."
            )
        }
        warnings += lines
        plan(candidate)
    }

    @_optimize(none)
    private func plan(_ candidate: Candidate) {
        let source = RemoteSource(history: candidate.history, url: url, point: candidate.name)
        let callback = LoopCallback<(Coordination, Int64)>(on: .control) { [self] znodes in
            steps.run { [configs = loop.effectiveConfigs] _ in
                Result {
                    try RestorePlan(
                        candidate.point, candidate.image, from: source, into: configs, znodes: znodes)
                }
            } then: { [self] result in
                switch result {
                case .failure(let error): fail(.invalidRequest, "The znodes cannot be restored: \(error)")
                case .success(var plan):
                    plan.warnings += warnings
                    isDryRun ? completion(.success(plan)) : apply(plan)
                }
            }
        }
        loop.post(.quorum(.copyZnodes(callback)))
    }

    @_optimize(none)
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
        loop.post(.quorum(.importZnodes(step, callback)))
    }

    private func submit(_ command: RemoteCommand, then next: @escaping () -> Void) {
        controller.submit(.remote(command)) { [self] outcome in
            if let error = outcome.error { completion(.failure(error)) } else { next() }
        }
    }
}
