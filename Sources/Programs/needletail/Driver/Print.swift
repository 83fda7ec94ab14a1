import ClientRuntime

/// Shadows `Swift.print` in this module, so that a new command cannot forget to escape. One call, one line.
func print(_ items: Any..., separator: String = " ", terminator: String = "\n") {
    printEscaped(items, separator: separator, terminator: terminator)
}

func print(_ json: JSON) { print(TerminalLine(json)) }
func print(_ line: TerminalLine) { Swift.print(line.text) }
func clearScreen() { Swift.print("\u{1B}[H\u{1B}[2J", terminator: "") }
