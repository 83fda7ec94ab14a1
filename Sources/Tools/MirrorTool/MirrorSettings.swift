import Admin
import Client
import CommandSupport
import Configuration
import Messages
import Metadata
import MirrorCopy
import SecurityAdmin
import Shares
import Vocabulary

/// Copies client quotas and group configs. Values that the target already has stay, and whatever cannot be copied
/// gets a warning: older mirrors needed no permissions for this.
struct MirrorSettings {
    private let source: MirrorCluster
    private let target: MirrorCluster
    private let report: MirrorReport

    init(_ link: MirrorLink, report: MirrorReport) {
        (source, target, self.report) = (
            MirrorCluster(link: link, side: .source), MirrorCluster(link: link, side: .target), report
        )
    }

    /// Must follow the promotion, because a read-only mirror cannot be a dead-letter topic.
    /// - Parameter positions: the source's. A group that reads only other topics than these keeps its configs there.
    func copy(groups filter: NameFilter?, positions: MirrorComparison.Positions, topics: Set<String>) throws {
        try report.tolerating("quotas were not copied") { try copyQuotas() }
        guard let filter else { return }
        let groups = Set(positions.keys).union(try configuredGroups().filter(filter.selects).map(\.exact))
        let moved = groups.filter { group in
            let places = positions[group] ?? [:]
            return places.isEmpty || places.keys.contains { topics.contains($0.topic) }
        }
        for names in moved.sorted().map(\.text).chunks(of: MirrorCluster.itemsPerRequest) {
            try report.tolerating("group configs were not copied") { try copyConfigs(of: names) }
        }
    }

    // MARK: - Quotas

    private func copyQuotas() throws {
        let wanted = try quotas(source)
        if wanted.isEmpty { return }
        let current = Dictionary(try quotas(target).map { (Self.label(of: $0), $0.values) }) { $1 }
        for quota in wanted {
            let label = Self.label(of: quota)
            for value in quota.values {
                if let own = current[label]?.first(where: { $0.key == value.key }) {
                    if own.value != value.value { keep("\(value.key) of \(label)", "\(own.value)") }
                    continue
                }
                try target.retrying {
                    do {
                        try QuotaOperations(target.connection).alter(
                            quota.entity.map { ($0.entityType, $0.entityName) },
                            to: [(value.key, value.value)])
                    } catch ClientError.broker(let code, let message) where !code.isRetriable {
                        refused("\(value.key) of \(label)", code.rawValue, message)
                    }
                }
            }
        }
    }

    private func quotas(_ cluster: MirrorCluster) throws -> [DescribeClientQuotasResponse.EntryData] {
        try cluster.retrying(needs: "describe-configs on the cluster") {
            try QuotaOperations(cluster.connection).entries(QuotaEntity(), exactly: false)
        }
    }

    private static func label(of quota: DescribeClientQuotasResponse.EntryData) -> String {
        quota.entity.map { "\($0.entityType) \($0.entityName.map { "'\($0)'" } ?? "(default)")" }.sorted()
            .joined(separator: " and ")
    }

    // MARK: - Group configs

    /// A group can have configs before it exists. Kafka lists them since 4.1 (KIP-1142).
    private func configuredGroups() throws -> [String] {
        let request = ListConfigResourcesRequest(resourceTypes: [AdminRequests.groupResource])
        let call = MessageCall(request, versionMin: 1, versionMax: 1)
        var names: [String] = []
        try report.tolerating("configs of groups that do not exist yet were not copied") {
            try source.retrying {
                let result = try source.connection.exchange([(call, .controller)], withinMs: nil)[0]
                if case .failure(.unsupported) = result { return }
                let response = try result.get()
                if response.errorCode != 0 { throw ClientError.broker(.of(response.errorCode), nil) }
                names = response.configResources.map(\.resourceName)
            }
        }
        return names
    }

    private func copyConfigs(of groups: [String]) throws {
        let wanted = try configs(of: groups, source).filter { !$0.value.isEmpty }
        if wanted.isEmpty { return }
        let current = try configs(of: wanted.keys.sorted().map(\.text), target)
        for (group, values) in wanted.sorted(by: { $0.key < $1.key }) {
            // One at a time, so that a refused value does not hold back the others.
            for (name, value) in values.sorted(by: { $0.key < $1.key }) {
                if let own = current[group]?[name] {
                    if own != value { keep("\(name) of group \(group.text)", own) }
                    continue
                }
                let request = AdminRequests.alterGroupConfigs(group.text, set: [(name, value)])
                for result in try target.call(request).responses where result.errorCode != 0 {
                    refused("\(name) of group \(group.text)", result.errorCode, result.errorMessage)
                    guard name == QueueProperties.deadLetterTopic.name else { continue }
                    report.notCopied(
                        "group \(group.text) drops the tasks that it gives up; before its workers start, promote "
                            + "topic \(value) and run 'needletail config set --group \(Escape.shellWord(group.text)) "
                            + "\(name)=\(Escape.shellWord(value))'")
                }
            }
        }
    }

    /// The groups' own values.
    private func configs(of groups: [String], _ cluster: MirrorCluster) throws -> [ExactText: [String:
        String]]
    {
        var found: [ExactText: [String: String]] = [:]
        let request = AdminRequests.describeConfigs(AdminRequests.groupResource, groups)
        for result in try cluster.call(request, versions: 1...4).results {
            // Kafka has group configs since 4.0.
            if result.errorCode == ErrorCode.invalidRequest.rawValue { continue }
            guard result.errorCode == 0 else {
                refused("the config of group \(result.resourceName)", result.errorCode, result.errorMessage)
                continue
            }
            for config in result.configs where config.configSource == ConfigSource.group.rawValue {
                found[result.resourceName.exact, default: [:]][config.name] = config.value
            }
        }
        return found
    }

    private func keep(_ subject: String, _ value: String) {
        report.notCopied("\(subject) was not copied, because the target has its own value, \(value)")
    }

    private func refused(_ subject: String, _ code: Int16, _ message: String?) {
        report.notCopied("\(subject) was not copied: \(brokerProblem(.of(code), message))")
    }
}
