import ClientRuntime

/// Prints rows in columns: the first aligned left, the others right.
package func printTable(_ rows: [[String]], indent: Int = 0) {
    guard let header = rows.first else { return }
    let cells = rows.map { $0.map { TerminalLine($0) } }
    let cellWidths = cells.map { $0.map(displayWidth) }
    let widths = header.indices.map { column in cellWidths.map { $0[column] }.max() ?? 0 }
    func spaces(_ count: Int) -> TerminalLine { TerminalLine(String(repeating: " ", count: count)) }
    for (row, rowWidths) in zip(cells, cellWidths) {
        var line = spaces(indent)
        for (column, cell) in row.enumerated() {
            let padding = widths[column] - rowWidths[column]
            line += column == 0 ? cell + spaces(padding) : spaces(2 + padding) + cell
        }
        print(line)
    }
}

/// Prints rows of text in columns that are aligned left.
package func printTextTable(_ rows: [[String]]) {
    guard let header = rows.first else { return }
    let cells = rows.map { $0.map { TerminalLine($0) } }
    let widths = header.indices.map { column in cells.map { displayWidth(of: $0[column]) }.max() ?? 0 }
    for row in cells {
        var line = TerminalLine("")
        for (cell, width) in zip(row.dropLast(), widths) {
            line += cell + TerminalLine(String(repeating: " ", count: 2 + width - displayWidth(of: cell)))
        }
        print(line + row[row.count - 1])
    }
}

/// Terminal columns, after Unicode Standard Annex 11. `wcwidth` would depend on the installed locales.
private func displayWidth(of cell: TerminalLine) -> Int {
    cell.text.unicodeScalars.reduce(0) { $0 + columns(of: $1) }
}

private func columns(of scalar: Unicode.Scalar) -> Int {
    if scalar.value < 0x300 { return 1 }
    if [.nonspacingMark, .enclosingMark, .format].contains(scalar.properties.generalCategory) { return 0 }
    return switch scalar.value {
    case 0x1160...0x11FF: 0  // Hangul vowels and final consonants join the syllable.
    case 0x1F1E6...0x1F1FF: 1  // Two regional indicators make one flag.
    case 0x1100...0x115F, 0x2E80...0xA4CF, 0xAC00...0xD7A3, 0xF900...0xFAFF, 0x20000...0x3FFFD: 2  // CJK
    case 0xFE30...0xFE6F, 0xFF01...0xFF60, 0xFFE0...0xFFE6: 2  // Fullwidth forms
    default: scalar.properties.isEmojiPresentation ? 2 : 1
    }
}
