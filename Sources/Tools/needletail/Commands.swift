import ArgumentParser
import BenchTool
import MirrorTool
import QueueTool
import SchemaTool

/// The subcommands, grouped as `--help` lists them.
enum Commands {
    static let groups = [
        CommandGroup(
            name: "Broker",
            subcommands: [Start.self, Dev.self, Format.self, ConfigCommand.self, ClusterCommand.self]),
        CommandGroup(
            name: "Client",
            subcommands: [
                TopicCommand.self, ProduceCommand.self, ConsumeCommand.self, GroupCommand.self,
                QueueCommand.self, SchemaCommand.self, TransactionCommand.self, ZnodeCommand.self,
                ClientCommand.self, Apply.self, Export.self, ProfileCommand.self,
            ]),
        CommandGroup(
            name: "Security",
            subcommands: [CertificateCommand.self, UserCommand.self, ACLCommand.self, QuotaCommand.self]),
        CommandGroup(name: "Tools", subcommands: [MirrorCommand.self, LogCommand.self, BenchCommand.self]),
    ]
}
