/// The output and the counters of one `log dump`.
package final class DumpReport {
    let printsRecords: Bool
    let printsEntries: Bool
    private let isQuiet: Bool
    private var out = Output()
    package private(set) var problems = 0
    package private(set) var batches = 0
    package private(set) var records = 0

    package init(printsRecords: Bool, printsEntries: Bool, isQuiet: Bool) {
        self.printsRecords = printsRecords
        self.printsEntries = printsEntries
        self.isQuiet = isQuiet
    }

    package func line(_ text: String) { if !isQuiet { out.append(line: text) } }
    package func line(_ text: TerminalLine) { if !isQuiet { out.append(line: text) } }

    package func problem(_ path: String, _ text: String) {
        problems += 1
        out.append(line: "PROBLEM \(path): \(text)")
    }

    func counted(batches: Int, records: Int) {
        self.batches += batches
        self.records += records
    }

    package func finish(summary: String) {
        out.append(line: summary)
        out.flush()
    }
}
