import ArgumentParser
import ClientRuntime
import CommandSupport
import JSONValues
import Metadata
import Vocabulary

struct ACLCheck: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check", abstract: "Explain whether a principal may perform an operation.",
        discussion: """
            Applies the broker's rules to the current ACLs, and prints the reason for each decision. For a \
            denial, it also prints the command that changes it. Exits with 1 if any operation is denied.

            Without --host, ACLs for specific hosts do not count. The command needs describe and \
            describe-configs on the cluster.

            Examples:
              needletail acl check --user alice --topic orders --operation write
              needletail acl check --user bob --topic orders --group billing --consumer --host 10.0.0.7
            """)

    @OptionGroup(title: "Principal") var principals: ACLPrincipalOptions
    @OptionGroup(title: "Resources") var resources: ACLResourceOptions
    @OptionGroup(title: "Operations") var operations: ACLOperationOptions
    @Flag(help: "Print one line of JSON per decision.") var json: Bool = false
    @OptionGroup var connection: ConnectionOptions

    func validate() throws {
        if principals.all.count != 1 { throw ValidationError("Specify one --user or --principal.") }
        if principals.host.count > 1 || !principals.host.allSatisfy(isIPAddress) {
            throw ValidationError("--host must be one IP address.")
        }
        _ = try operations.accesses(to: resources.all)
    }

    func run() throws {
        let policy = try ACLPolicy(fetchedBy: ACLSession(connection), for: resources.all)
        var isAllowed = true
        for access in try operations.accesses(to: resources.all).flatMap(Self.expandingAll) {
            let verdict = policy.decide(access, for: principals.all[0], host: principals.host.first)
            isAllowed = isAllowed && verdict.isAllowed
            if json { print(asJSON(access, verdict)) } else { show(access, verdict) }
        }
        if !isAllowed { throw ExitCode.failure }
    }

    /// No request asks for "all", so it stands for each operation of the resource.
    private static func expandingAll(_ access: ACLAccess) -> [ACLAccess] {
        guard access.operation == .all else { return [access] }
        return access.resource.operations.filter { $0 != .all }.map {
            ACLAccess(resource: access.resource, operation: $0)
        }
    }

    private func show(_ access: ACLAccess, _ verdict: ACLPolicy.Verdict) {
        print(
            "\(verdict.isAllowed ? "allowed" : "denied"): \(principals.all[0]) \(access.operation.word) on "
                + ACLText.name(of: access.resource.type, access.resource.name))
        print("  reason: \(verdict.explanation)")
        if !verdict.dependsOnHosts.isEmpty {
            print("  note:   the result differs for --host \(verdict.dependsOnHosts.joined(separator: ", "))")
        }
        for words in verdict.remedy {
            print(TerminalLine("  remedy: ") + TerminalLine(command: words + connection.arguments))
        }
    }

    private func asJSON(_ access: ACLAccess, _ verdict: ACLPolicy.Verdict) -> JSON {
        .object([
            ("principal", .string(principals.all[0])),
            ("host", principals.host.first.map(JSON.string) ?? .null),
            ("resourceType", .string(access.resource.type.name)),
            ("resourceName", .string(access.resource.name)), ("operation", .string(access.operation.name)),
            ("allowed", .bool(verdict.isAllowed)), ("reason", .string(verdict.reason.rawValue)),
            ("acl", verdict.acl.map(ACLText.json) ?? .null),
            ("dependsOnHosts", .strings(verdict.dependsOnHosts)),
            (
                "remedy",
                .strings(verdict.remedy.map { TerminalLine(command: $0 + connection.arguments).text })
            ),
        ])
    }
}
