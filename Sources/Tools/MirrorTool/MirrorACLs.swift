import Admin
import Client
import CommandSupport
import Metadata
import MirrorCopy
import SecurityAdmin
import Vocabulary

/// Copies the source's ACLs, and then its changes. ACLs that only the target ever had stay.
final class MirrorACLs {
    private let source: MirrorCluster
    private let target: MirrorCluster
    private let report: MirrorReport
    /// The source's ACLs as of the last complete copy.
    private var copied: Set<ACLBinding>?

    /// See `SourceReports(source).history(of: )`. It was read before `copied`.
    private var copiedHistory: String?

    private static let namedMax: Int = 20

    init(_ link: MirrorLink, report: MirrorReport) {
        (source, target, self.report) = (
            MirrorCluster(link: link, side: .source), MirrorCluster(link: link, side: .target), report
        )
    }

    /// A source that was rebuilt or restored may have lost the ACLs that it lacks. They then count as the target's own.
    /// - Parameter inventory: its topics show whether that has happened.
    /// - Returns: how many ACLs the target lacked.
    @discardableResult
    func copy(validateOnly: Bool = false, for inventory: MirrorInventory? = nil) throws -> Int {
        let topics: [String] = inventory?.topics.filter { $0.source != nil }.map(\.name) ?? []
        let history: String? = try SourceReports(source).history(of: topics)
        guard let wanted = try describe(source), wanted != copied ?? [] else {
            copiedHistory = history
            return 0
        }
        guard let current = try describe(target) else {
            throw MirrorError(
                "the source has ACLs, but the target has no authorizer, so every client could read the copy; "
                    + "set authorizer.class.name on the target, or pass --no-acls")
        }
        let missing = wanted.subtracting(copied ?? []).subtracting(current)
        if copied == nil, case let extra = current.subtracting(wanted).count, extra > 0 {
            report.warnOnce(
                "the target has \(count(extra, "ACL")) that the source does not have; review them with 'needletail acl list'"
            )
        }
        if validateOnly { return missing.count }
        // Denials first, so that no client has more access in between than on the source.
        for bindings in missing.sorted().sorted(by: { $0.permission == .deny && $1.permission != .deny })
            .chunks(
                of: 5000)
        {
            try change { try $0.create(bindings) }
        }
        let removed: Set<ACLBinding> = (copied ?? []).subtracting(wanted)
        if !removed.isEmpty, let inventory, try isRebuilt(since: inventory, topics) {
            report.warnOnce(
                "the source was restored or has none of the mirrored topics, so the target keeps the ACLs that the source no longer has; compare 'needletail acl list' after the restore"
            )
            (copied, copiedHistory) = (wanted, history)
            return missing.count
        }
        for bindings in removed.sorted().chunks(of: 500) {
            try change { try $0.delete(bindings.map { ACLFilter(exactly: $0) }) }
        }
        (copied, copiedHistory) = (wanted, history)
        return missing.count
    }

    /// A request waits out an outage, so the source can be rebuilt between any two.
    private func isRebuilt(since inventory: MirrorInventory, _ topics: [String]) throws -> Bool {
        if inventory.isSourceEmpty || topics.isEmpty { return inventory.isSourceEmpty }
        let view: ClusterView = try source.metadata()
        return try copiedHistory != nil && SourceReports(source).history(of: topics) != copiedHistory
            || !inventory.topics.contains { $0.source != nil && view.topics[$0.name]?.id == $0.source?.id }
    }

    /// Names the differences. A promotion does not copy them: the source's may be revocations that end its use.
    func compare() throws {
        try report.tolerating("ACLs were not compared") {
            guard let wanted = try describe(source) else { return }
            let current = try describe(target) ?? []
            func name(_ bindings: Set<ACLBinding>, _ what: String, _ warn: (String) -> Void) {
                for binding in bindings.sorted().prefix(Self.namedMax) {
                    warn("an ACL is \(what): \(ACLText.sentence(binding))")
                }
                guard bindings.count > Self.namedMax else { return }
                warn("\(bindings.count - Self.namedMax) more ACLs are \(what); compare 'needletail acl list'")
            }
            name(wanted.subtracting(current), "only on the source", report.notCopied)
            name(current.subtracting(wanted), "only on the target", report.warnOnce)
        }
    }

    /// None if the user may not read the source's ACLs, which `--no-acls` does not require.
    func sourceDenials() throws -> [ACLBinding] {
        do {
            return try describe(source, isQuiet: true)?.filter { $0.permission == .deny } ?? []
        } catch let error as MirrorError where !error.isUnreachable {
            return []
        }
    }

    /// - Parameter isQuiet: does not warn of the ACLs that it leaves out.
    /// - Returns: nil if the cluster has no authorizer.
    private func describe(_ cluster: MirrorCluster, isQuiet: Bool = false) throws -> Set<ACLBinding>? {
        func skip(_ principal: String, _ resource: String, _ reason: String) {
            if !isQuiet { report.notCopied("an ACL of \(principal) for '\(resource)' \(reason)") }
        }
        let found = try run(cluster, needs: "describe") { operations in
            try operations.describe([ACLFilter()]) {
                skip($0.principal, $0.resourceName, "has a vendor's own type, and is not copied")
            }
        }
        return found?.reduce(into: Set<ACLBinding>()) { usable, acl in
            // Kafka stores such a host, but compares it with a client's address as text.
            guard acl.host == ACLBinding.anyHost || isIPAddress(acl.host) else {
                return skip(
                    acl.principal.text, acl.resourceName.text,
                    "is not copied, because its host '\(acl.host)' is not one IP address and would never match"
                )
            }
            usable.insert(acl)
        }
    }

    private func change(_ body: (ACLOperations) throws -> ACLOperations.Outcome) throws {
        try run(target, needs: "alter") {
            if let (code, message) = try body($0).refusals.first { throw ClientError.broker(code, message) }
        }
    }

    private func run<Value>(
        _ cluster: MirrorCluster, needs operation: String, _ body: (ACLOperations) throws -> Value
    ) throws -> Value {
        try cluster.retrying {
            do {
                return try body(ACLOperations(cluster.connection))
            } catch ClientError.broker(let code, let message) where !code.isRetriable {
                let problem = brokerProblem(code, message, needs: "\(operation) on the cluster")
                throw MirrorError("\(cluster.side.rawValue): cannot copy ACLs: \(problem); or pass --no-acls")
            }
        }
    }
}
