import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import JSONValues
import Messages
import Metadata
import Vocabulary

struct TopicList: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "List topics, one per line.",
        discussion: """
            Examples:
              needletail topic list
              needletail topic list --internal --json
              needletail topic list --sort produced
            """)

    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Include internal topics.") var `internal` = false
    @Flag(help: "Print one line of JSON per topic.") var json = false
    @OptionGroup var traffic: RateOptions

    func run() throws {
        let session = try AdminSession(connection)
        let view = try session.refresh(topics: nil)
        let rates = try traffic.read(session)
        var rows = [["topic"] + traffic.columns]
        for (name, topic) in traffic.sorted(view.sortedTopics, by: { rates?[$0.name] }) where `internal` || !topic.isInternal
        {
            if json {
                print(
                    JSON.object([
                        ("topic", .string(name)), ("id", .string("\(topic.id)")),
                        ("partitions", .int(Int64(topic.partitions.count))),
                        ("internal", .bool(topic.isInternal)),
                    ]).adding(traffic.fields(rates?[name])))
            } else if let rates {
                rows.append([name] + traffic.cells(rates[name]))
            } else {
                print(name)
            }
        }
        if rows.count > 1 { printTable(rows) }
    }
}

struct TopicDelete: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "delete", abstract: "Delete topics and all their records.",
        discussion: """
            Warns of records that a group has not finished, and at a terminal then asks for confirmation. A topic \
            with deletion.protection.enable=true cannot be deleted.

            If the topic is backed up, the command first waits for a restore point with its newest records, and \
            deletes nothing without one.

            Example:
              needletail topic delete orders payments
            """)

    @Argument(help: "Names of the topics.") var names: [String]
    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Do not warn if a topic does not exist.") var ifExists = false
    @Flag(help: "Allow deleting internal topics, which loses all committed offsets, transaction state or schemas.") var force = false
    @Flag(help: "Do not ask for confirmation.") var yes: Bool = false
    @Flag(help: "Do not wait for a restore point with the newest records. --force implies it.") var skipBackup: Bool = false

    func validate() throws {
        if !force, let name = names.first(where: TopicName.isInternal) {
            throw ValidationError("\(name) is an internal topic. Deleting it loses all committed offsets or transaction state. Pass --force to delete it anyway.")
        }
    }

    func run() throws {
        let clientID: String = skipBackup ? BackupBeforeDeletion.skippingClientID : BackupBeforeDeletion.requiringClientID
        let session = try AdminSession(connection, requiredClientID: force ? InternalTopic.forceDeleteClientID : clientID)
        let unread = try TopicBacklogs(of: names, session)
        let backlogs = unread.backlogs()
        for backlog in backlogs { complain("warning: deleting \(backlog.topic) deletes \(backlog)") }
        // A script can look typed under `sudo`, and a person cannot decide without seeing the warnings.
        if !yes, Confirmation.isTyped, Confirmation.showsErrors, !backlogs.isEmpty || !unread.isComplete {
            try connection.target().confirm("This deletes \(names.joined(separator: ", "))")
        }
        let response = try session.call(AdminRequests.deleteTopics(names), versionMax: 5)
        var failed = false
        for topic in response.responses {
            let code = ErrorCode.of(topic.errorCode)
            let name = topic.name ?? "?"
            if code == .none {
                print("deleted \(name)")
            } else if code == .unknownTopicOrPartition {
                if !ifExists { complain("warning: \(topicProblem(name, code, nil))") }
            } else {
                failed = true
                complain("error: \(topicProblem(name, code, topic.errorMessage))")
            }
        }
        if failed { throw ExitCode.failure }
    }
}
