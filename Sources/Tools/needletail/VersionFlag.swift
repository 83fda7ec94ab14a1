import ArgumentParser

/// Recognizes `--version` after any command that has no option of that name.
///
/// The parser's built-in flag would also take it from `znode set` and `znode delete`, where it is a znode's version.
enum VersionFlag {
    static func isGiven(in arguments: ArraySlice<String>, root: any ParsableCommand.Type) -> Bool {
        let options = arguments.prefix { $0 != "--" }
        guard options.contains("--version") else { return false }
        var command = root
        for word in options {
            let subcommand = command.configuration.subcommands.first {
                $0._commandName == word || $0.configuration.aliases.contains(word)
            }
            command = subcommand ?? command
        }
        // The help text is the parser's only public list of a command's options. An option's line is indented by two.
        return !command.helpMessage(includeHidden: true, columns: 1000).split(separator: "\n").contains {
            line in
            line.hasPrefix("  -")
                && line.split { $0 == " " || $0 == "," }.prefix { $0.hasPrefix("-") }.contains("--version")
        }
    }
}
