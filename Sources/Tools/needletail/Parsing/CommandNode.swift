import ArgumentParser

/// A command, with the words that lead to it.
struct CommandNode {
    let type: any ParsableCommand.Type
    var path: [String] = []

    var subcommandNames: [String] {
        type.configuration.subcommands.filter { $0.configuration.shouldDisplay }.map { $0._commandName }
    }

    /// The help text is the parser's only public list of a command's options. An option's line is indented by two.
    var optionNames: [String] {
        type.helpMessage(includeHidden: true, columns: 1000).split(separator: "\n").filter {
            $0.hasPrefix("  -")
        }
        .flatMap { $0.split { " ,/".contains($0) }.prefix { $0.hasPrefix("-") }.map(String.init) }
    }

    subscript(word: String) -> CommandNode? {
        type.configuration.subcommands.first {
            $0._commandName == word || $0.configuration.aliases.contains(word)
        }
        .map { CommandNode(type: $0, path: path + [$0._commandName]) }
    }
}
