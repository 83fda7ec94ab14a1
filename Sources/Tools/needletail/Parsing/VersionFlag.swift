/// Recognizes `--version` after any command that has no option of that name.
///
/// The parser's built-in flag would also take it from `znode set` and `znode delete`, where it is a znode's version.
enum VersionFlag {
    static func isGiven(in arguments: ArraySlice<String>, root: CommandNode) -> Bool {
        let options = arguments.prefix { $0 != "--" }
        guard options.contains("--version") else { return false }
        return !options.reduce(root) { $0[$1] ?? $0 }.optionNames.contains("--version")
    }
}
