/// Recognizes `--version` after any command that has no option of that name.
///
/// The parser's built-in flag would also take it from `znode set` and `znode delete`, where it is a znode's version.
enum VersionFlag {
    static func isGiven(in arguments: ArraySlice<String>, root: CommandNode) -> Bool {
        let options = arguments.prefix { $0 != "--" }
        // With a value after it, it was meant as an option of the command, which must not seem to have succeeded.
        guard let index = options.firstIndex(of: "--version"),
            options[(index + 1)...].first?.hasPrefix("-") != false || index == options.startIndex
        else { return false }
        return !options.reduce(root) { $0[$1] ?? $0 }.optionNames.contains("--version")
    }
}
