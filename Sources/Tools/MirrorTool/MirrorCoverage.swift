import Admin
import Client
import CommandSupport
import Messages
import Metadata
import MirrorCopy
import SecurityAdmin
import Vocabulary

/// Names what a mirror cannot see or cannot copy. These are only warnings, because a correct move can have any of them.
struct MirrorCoverage {
    private let source: MirrorCluster
    private let target: MirrorCluster
    private let report: MirrorReport

    init(_ link: MirrorLink, report: MirrorReport) {
        (source, target, self.report) = (
            MirrorCluster(link: link, side: .source), MirrorCluster(link: link, side: .target), report
        )
    }

    /// Lists omit what the user may not describe, but a request for a name is refused even if it does not exist.
    /// So this tries a random name, and each name that an ACL denies.
    func checkVisibility(topics: NameFilter, groups: NameFilter?) throws {
        let denials = try MirrorACLs(source.link, report: report).sourceDenials()
        let random = "needletail-mirror-\(source.link.host.randomNumber())"
        func check(_ type: ACLResourceType, _ filter: NameFilter, isHidden: (String) throws -> Bool) throws {
            let noun = type == .topic ? "topic" : "group"
            let isOpenEnded = filter.isOpenEnded
            if isOpenEnded, try isHidden(random) {
                return report.notCopied(
                    "the mirror's user may not describe every \(noun) on the source, and those that it cannot see "
                        + "are not copied; allow it to describe the \(noun) '*', or name each \(noun)")
            }
            let denied = denials.filter { $0.resourceType == type }.map(\.resourceName)
                .filter { type != .topic || !$0.hasPrefix(ACLBinding.subjectPrefix) }
            for name in Set(denied + filter.plainNames.map(\.exact)).sorted().map(\.text)
            where try name != "*" && filter.selects(name) && isHidden(name) {
                report.notCopied(
                    "the mirror's user may not describe \(noun) \(name) on the source, so it is not copied")
            }
        }
        try report.tolerating("hidden topics and groups were not looked for") {
            try check(.topic, topics, isHidden: isHiddenTopic)
            if let groups { try check(.group, groups, isHidden: isHiddenGroup) }
        }
    }

    private func isHiddenTopic(_ name: String) throws -> Bool {
        let view = try source.retrying { try source.connection.refresh(topics: [name]) }
        return view.topics[name]?.error == .topicAuthorizationFailed
    }

    /// Any broker will do: it checks the permission before it says that it is not the coordinator.
    private func isHiddenGroup(_ name: String) throws -> Bool {
        let request = OffsetFetchRequest(groupId: name, topics: [])
        return try source.retrying { try source.connection.call(request, versionMin: 2, versionMax: 7) }
            .errorCode
            == ErrorCode.groupAuthorizationFailed.rawValue
    }

    /// Their passwords cannot be read.
    func checkUsers() throws {
        func users(_ cluster: MirrorCluster) throws -> Set<ExactText> {
            try cluster.retrying(needs: "describe on the cluster") {
                Set(try UserOperations(cluster.connection).list().map(\.name.exact))
            }
        }
        try report.tolerating("SCRAM users were not compared") {
            let wanted = try users(source)
            if wanted.isEmpty { return }
            for user in try wanted.subtracting(users(target)).sorted() {
                report.notCopied("SCRAM user '\(user.text)' cannot be copied; create it on the target")
            }
        }
    }
}
