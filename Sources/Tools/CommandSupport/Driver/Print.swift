package import ClientRuntime
package import JSONValues

/// Shadows `Swift.print` in this module, so that a new command cannot forget to escape. One call, one line.
package func print(_ items: Any..., separator: String = " ", terminator: String = "\n") {
    printEscaped(items, separator: separator, terminator: terminator)
}

package func print(_ json: JSON) { print(TerminalLine(json)) }
package func print(_ line: TerminalLine) { Swift.print(line.text) }
package func clearScreen() { Swift.print("\u{1B}[H\u{1B}[2J", terminator: "") }
