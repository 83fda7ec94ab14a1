import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Vocabulary

struct GroupDeleteOffsets: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "delete-offsets",
        abstract: "Delete a group's offsets of topics that it no longer reads.",
        discussion: """
            The group may keep running, and then has no lag in these topics. Standard error has the command that \
            undoes the change.

            Example:
              needletail group delete-offsets workers --topic orders
            """)

    @Argument(help: "The group's name.") var name: String
    @Option(name: .shortAndLong, help: "The topic. May be repeated.") var topic: [String]
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let groups: GroupSession = try GroupSession(connection)
        let committed: [TopicPartition: Int64] = try groups.committed(name)
        if committed.isEmpty { try groups.refuseShareGroup(name, instead: "describe") }
        for topic in Set(topic).sorted() {
            let offsets: [TopicPartition: Int64] = committed.filter { $0.key.topic == topic }
            if offsets.isEmpty {
                complain("group \(name) has no offsets of \(topic)")
                continue
            }
            switch try groups.operations.deleteOffsets(of: name, in: offsets.keys.sorted()) {
            case .none: print("deleted \(count(offsets.count, "offset")) of \(topic)")
            case .groupSubscribedToTopic:
                throw Failure.failed(
                    "a member of group \(name) subscribes to \(topic); stop it, or change its topics")
            case let code: throw Failure.failed(groupProblem(name, code, nil))
            }
            OffsetsFile.printUndo(offsets, group: name)
        }
    }
}
