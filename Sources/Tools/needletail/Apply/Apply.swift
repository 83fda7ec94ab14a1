import ArgumentParser
import ClientRuntime
import CommandSupport

struct Apply: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        abstract: "Bring topics, queues, schemas, users, ACLs and quotas to the state in a YAML file.",
        discussion: """
            Prints each change. What the file does not name stays as it is, and nothing is deleted. If the cluster \
            refuses an entry in advance, nothing is changed. After any other failure, run the command again.

            A change that may delete records or weaken a guarantee needs --yes, such as a shorter retention.

            With --dry-run, it exits with 0 if there is nothing to change, with 2 if there is, and with 1 if the \
            file cannot be applied. 'needletail export' prints such a file.

            Examples:
              needletail apply shop.yaml --dry-run
              needletail apply shop.yaml
            """)

    @Argument(help: "The file, or - for standard input.", completion: .file()) var file: String
    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Print the changes without making them.") var dryRun: Bool = false
    @Flag(help: "Confirm the changes that may delete records or weaken a guarantee.") var yes: Bool = false
    @Option(help: ArgumentHelp("Apply only this section. May be repeated.", valueName: "section")) var only:
        [Application.Section] = []
    @Flag(help: "Use the cluster's default instead, as in a smaller one for tests.")
    var ignoreReplicationFactor: Bool = false

    func run() throws {
        let plan: Plan = try Application(path: file, ignoresFactor: ignoreReplicationFactor).plan(self)
        if dryRun { for line in plan.steps.flatMap(\.lines) { print(line) } }
        for conflict in plan.conflicts { complain("error: \(conflict)") }
        guard plan.conflicts.isEmpty else { throw Failure.failed("nothing was changed") }
        if plan.steps.isEmpty { return complain("nothing to change") }
        if dryRun {
            complain("dry run; nothing was changed")
            throw ExitCode(2)
        }
        try plan.isDestructive
            ? connection.target().allow(.destructive) : connection.target().allowAdditions()
        for step in plan.steps {
            try step.perform()
            for line in step.lines { print(line) }
        }
    }
}

struct Export: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        abstract:
            "Print the cluster's topics, queues, schemas, users, ACLs and quotas as a file for 'apply'.",
        discussion: """
            It has neither records nor passwords, and schemas get new ids where it is applied.

            Examples:
              needletail export > cluster.yaml
              needletail export --only topics --only queues
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(help: ArgumentHelp("Print only this section. May be repeated.", valueName: "section")) var only:
        [Application.Section] = []

    func run() throws {
        let sections: [(String, YAMLNode?)] = try Application.Section.allCases.filter {
            only.isEmpty || only.contains($0)
        }.map {
            ($0.rawValue, YAMLNode(.list(try Application.export($0, connection))))
        }
        Swift.print(String(decoding: YAMLNode(entries: sections).document, as: UTF8.self), terminator: "")
    }
}
