import Admin
import Client
import CommandSupport
import Messages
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

    private static let namedMax: Int = 20

    init(_ link: MirrorLink, report: MirrorReport) {
        (source, target, self.report) = (
            MirrorCluster(link: link, side: .source), MirrorCluster(link: link, side: .target), report
        )
    }

    /// - Returns: how many ACLs the target lacked.
    @discardableResult
    func copy(validateOnly: Bool = false) throws -> Int {
        guard let wanted = try describe(source), wanted != copied ?? [] else { return 0 }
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
        for bindings in missing.sorted(by: { $0.permission == .deny && $1.permission != .deny }).chunks(
            of: 5000)
        {
            for result in try target.call(ACLOperations.creation(of: bindings), versions: 1...3).results {
                try require(result.errorCode, result.errorMessage, target, needs: "alter")
            }
        }
        for bindings in (copied ?? []).subtracting(wanted).sorted().chunks(of: 500) {
            let request = ACLOperations.deletion(of: bindings.map { ACLFilter(exactly: $0) })
            for result in try target.call(request, versions: 1...3).filterResults {
                try require(result.errorCode, result.errorMessage, target, needs: "alter")
            }
        }
        copied = wanted
        return missing.count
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
        let any: Int8 = 1
        var request = DescribeAclsRequest()
        (request.resourceTypeFilter, request.patternTypeFilter, request.operation, request.permissionType) = (
            any, any, any, any
        )
        (request.resourceNameFilter, request.principalFilter, request.hostFilter) = (nil, nil, nil)
        let response = try cluster.call(request, versions: 1...3)
        if response.errorCode == ErrorCode.securityDisabled.rawValue { return nil }
        try require(response.errorCode, response.errorMessage, cluster, needs: "describe")
        var found: Set<ACLBinding> = []
        func skip(_ message: String) { if !isQuiet { report.notCopied(message) } }
        for resource in response.resources {
            for acl in resource.acls {
                guard let type = ACLResourceType(rawValue: resource.resourceType),
                    let pattern = ACLPatternType(rawValue: resource.patternType),
                    let operation = ACLOperation(rawValue: acl.operation),
                    let permission = ACLPermission(rawValue: acl.permissionType)
                else {
                    skip(
                        "an ACL of \(acl.principal) for '\(resource.resourceName)' has a vendor's own type, and is not copied"
                    )
                    continue
                }
                // Kafka stores such a host, but compares it with a client's address as text.
                guard acl.host == ACLBinding.anyHost || isIPAddress(acl.host) else {
                    skip(
                        "an ACL of \(acl.principal) for '\(resource.resourceName)' is not copied, because its host "
                            + "'\(acl.host)' is not one IP address and would never match")
                    continue
                }
                found.insert(
                    ACLBinding(
                        resourceType: type, resourceName: resource.resourceName.exact, patternType: pattern,
                        principal: acl.principal.exact,
                        host: acl.host, operation: operation, permission: permission))
            }
        }
        return found
    }

    private func require(_ code: Int16, _ message: String?, _ cluster: MirrorCluster, needs operation: String)
        throws
    {
        if code == 0 { return }
        let problem = brokerProblem(.of(code), message, needs: "\(operation) on the cluster")
        throw MirrorError("\(cluster.side.rawValue): cannot copy ACLs: \(problem); or pass --no-acls")
    }
}
