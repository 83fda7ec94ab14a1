import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Metadata
import Vocabulary

struct ACLCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "acl",
        abstract: "Manage and explain access control lists.",
        discussion: """
            Examples:
              needletail acl add --user alice --topic orders --producer
              needletail acl add --user bob --topic orders --group billing --consumer
              needletail acl list --user alice
              needletail acl check --user alice --topic orders --operation read
              needletail acl remove --user alice
            """,
        subcommands: [ACLAdd.self, ACLList.self, ACLRemove.self, ACLCheck.self])
}

struct ACLAdd: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "add", abstract: "Allow or deny operations on resources.",
        discussion: """
            Adds one ACL for each combination of principal, host, resource and operation. Adding an ACL that \
            exists changes nothing. A denial overrides every ACL that allows.

            Examples:
              needletail acl add --user alice --topic orders --producer
              needletail acl add --user bob --topic orders --group billing --consumer
              needletail acl add --user team-a --topic team-a. --prefixed --operation all
              needletail acl add --user alice --subject orders-value --operation write
              needletail acl add --user '*' --topic audit --operation delete --deny
              needletail acl add --user monitor --cluster --operation describe --host 10.0.0.7
            """)

    @OptionGroup(title: "Principals") var principals: ACLPrincipalOptions
    @OptionGroup(title: "Resources") var resources: ACLResourceOptions
    @OptionGroup(title: "Operations") var operations: ACLOperationOptions
    @Flag(help: "Treat the resource names as prefixes.") var prefixed: Bool = false
    @Flag(help: "Deny the operations instead of allowing them.") var deny: Bool = false
    @Flag(help: "Add an ACL even if its resource name can never match.") var force: Bool = false
    @Flag(help: "Print the ACLs without adding them.") var dryRun: Bool = false
    @Flag(help: "Print one line of JSON per ACL.") var json: Bool = false
    @OptionGroup var connection: ConnectionOptions

    func validate() throws {
        if principals.all.isEmpty { throw ValidationError("Specify --user or --principal.") }
        if deny, operations.producer || operations.consumer {
            throw ValidationError("--producer and --consumer only allow. Use --operation with --deny.")
        }
        _ = try operations.accesses(to: resources.all)
        for host in principals.host where host != ACLBinding.anyHost && !isIPAddress(host) {
            throw ValidationError("--host '\(host)' would never match. Specify an IP address, or '*'.")
        }
        for resource in resources.all where !force { try checkName(in: resource) }
    }

    /// Such an ACL would be stored, and would never match.
    private func checkName(in resource: ACLResource) throws {
        if prefixed, resource.name.exact == ACLBinding.anyResource {
            throw ValidationError("'*' matches every name only without --prefixed.")
        }
        if resource.type == .topic, !resource.isSubject, resource.name.utf8.contains(UInt8(ascii: ",")) {
            throw ValidationError(
                "A topic name cannot contain ','. Repeat --topic, or write [a, b] in a file.")
        }
        guard resource.type == .topic, resource.name.exact != ACLBinding.anyResource,
            resource.name.utf8.contains(UInt8(ascii: "*"))
        else { return }
        throw ValidationError(
            (resource.isSubject ? "In a subject, '*' is not a wildcard." : "A topic name cannot contain '*'.")
                + " To match a prefix, leave out the '*' and pass --prefixed.")
    }

    func bindings() throws -> Set<ACLBinding> {
        var bindings: Set<ACLBinding> = []
        for access in try operations.accesses(to: resources.all) {
            for principal in principals.all {
                for host in principals.host.isEmpty ? [ACLBinding.anyHost] : principals.host {
                    bindings.insert(
                        ACLBinding(
                            resourceType: access.resource.type, resourceName: access.resource.name.exact,
                            patternType: access.resource.pattern(prefixed: prefixed),
                            principal: principal.exact, host: host, operation: access.operation,
                            permission: deny ? .deny : .allow))
                }
            }
        }
        return bindings
    }

    func run() throws {
        let bindings: Set<ACLBinding> = try bindings()
        if dryRun {
            ACLText.show(bindings.sorted(), asJSON: json)
            return complain("dry run; nothing was changed")
        }
        let outcome = try ACLSession(connection).create(bindings.sorted())
        try outcome.report("added", asJSON: json)
    }
}

struct ACLList: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "List ACLs.",
        discussion: """
            The options are filters. A resource name also selects the prefixed and wildcard ACLs that match it.

            Examples:
              needletail acl list
              needletail acl list --topic orders
              needletail acl list --user alice --json
            """)

    @OptionGroup(title: "Principals") var principals: ACLPrincipalOptions
    @OptionGroup(title: "Resources") var resources: ACLResourceOptions
    @Option(help: ArgumentHelp("List only ACLs for this operation. May be repeated.", valueName: "name"))
    var operation: [ACLOperationArgument] = []
    @Flag(help: "List only prefixed ACLs, with exactly the given names.") var prefixed: Bool = false
    @Flag(help: "List only denials.") var deny: Bool = false
    @Flag(help: "Print one line of JSON per ACL.") var json: Bool = false
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        var filter = ACLFilter()
        filter.permission = deny ? .deny : nil
        filter.pattern = prefixed ? .prefixed : .any
        let filters = [filter]
            .expanded(by: resources.all) { $0.select($1, pattern: prefixed ? .prefixed : .match) }
            .expanded(by: operation) { $0.operation = $1.operation }
            .expanded(by: principals)
        let bindings = try ACLSession(connection).describe(filters)
        if bindings.isEmpty, !json { return complain("no ACLs found") }
        ACLText.show(bindings, asJSON: json)
    }
}

struct ACLRemove: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove", abstract: "Remove ACLs.",
        discussion: """
            The options of 'acl add' remove what they added, and an omitted option matches every value. \
            Denials are removed only with --deny or --all, because removing one can grant access. Without a \
            principal or a resource, the command requires --all.

            Examples:
              needletail acl remove --user alice --topic orders --producer
              needletail acl remove --user alice --dry-run
              needletail acl remove --topic team-a. --prefixed
              needletail acl remove --user '*' --topic audit --deny
            """)

    @OptionGroup(title: "Principals") var principals: ACLPrincipalOptions
    @OptionGroup(title: "Resources") var resources: ACLResourceOptions
    @OptionGroup(title: "Operations") var operations: ACLOperationOptions
    @Flag(help: "Remove prefixed ACLs instead of literal ones.") var prefixed: Bool = false
    @Flag(help: "Remove denials instead of ACLs that allow.") var deny: Bool = false
    @Flag(help: "Remove every ACL that matches the other options, including denials.") var all: Bool = false
    @Flag(help: "Do not warn if no ACL matches.") var ifExists: Bool = false
    @Flag(help: "Print the matching ACLs without removing them.") var dryRun: Bool = false
    @Flag(help: "Print one line of JSON per ACL.") var json: Bool = false
    @OptionGroup var connection: ConnectionOptions

    func validate() throws {
        if !all, principals.all.isEmpty, resources.all.isEmpty {
            throw ValidationError(
                "Specify a principal or a resource. To remove the ACLs of all principals and resources, pass --all."
            )
        }
        _ = try filters()
    }

    private func filters() throws -> [ACLFilter] {
        var filter = ACLFilter()
        filter.permission = deny ? .deny : all ? nil : .allow
        filter.pattern = prefixed ? .prefixed : .any
        func select(_ filter: inout ACLFilter, _ resource: ACLResource) {
            filter.select(
                resource, pattern: resource.pattern(prefixed: prefixed) == .prefixed ? .prefixed : .literal)
        }
        guard operations.producer || operations.consumer else {
            return [filter]
                .expanded(by: resources.all, select)
                .expanded(by: operations.operation) { $0.operation = $1.operation }
                .expanded(by: principals)
        }
        return [filter]
            .expanded(by: try operations.accesses(to: resources.all)) { filter, access in
                select(&filter, access.resource)
                filter.operation = access.operation
            }
            .expanded(by: principals)
    }

    func run() throws {
        let session = try ACLSession(connection)
        let outcome =
            dryRun
            ? ACLOutcome(changed: try session.describe(filters())) : try session.delete(filters())
        if outcome.changed.isEmpty, outcome.problems.isEmpty, !outcome.isAssumedDone {
            let message =
                "no ACL matches; 'needletail acl list' shows whether --prefixed or --deny is needed"
            return complain((ifExists ? "" : "warning: ") + message)
        }
        guard dryRun else { return try outcome.report("removed", asJSON: json) }
        ACLText.show(outcome.changed, asJSON: json)
        complain("dry run; nothing was changed")
    }
}
