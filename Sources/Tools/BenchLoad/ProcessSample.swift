import ClientRuntime
import Glibc

/// CPU time and memory of a process on this machine, from `/proc`.
/// Samples are taken while requests are in flight, so slow parsing would show up as latency.
package struct ProcessSample {
    package let cpuSeconds: Double
    package let residentBytes: Int
    package let residentBytesMax: Int

    /// nil when there is no such process.
    package init?(pid: Int32) {
        guard let stat = readText("/proc/\(pid)/stat"), let close = stat.lastIndex(of: ")") else {
            return nil
        }
        // After the name, which may hold anything: field 3 on. utime and stime are fields 14 and 15.
        let fields = stat[stat.index(after: close)...].split(separator: " ")
        guard fields.count > 12, let user = Double(fields[11]), let system = Double(fields[12]) else {
            return nil
        }
        cpuSeconds = (user + system) / Double(sysconf(Int32(_SC_CLK_TCK)))
        let status = readText("/proc/\(pid)/status") ?? ""
        residentBytes = Self.kilobytes("VmRSS:", status) * 1024
        residentBytesMax = Self.kilobytes("VmHWM:", status) * 1024
    }

    package init(cpuSeconds: Double, residentBytes: Int, residentBytesMax: Int) {
        self.cpuSeconds = cpuSeconds
        self.residentBytes = residentBytes
        self.residentBytesMax = residentBytesMax
    }

    @_optimize(none)
    private static func kilobytes(_ name: String, _ status: String) -> Int {
        guard let line = status.split(separator: "\n").first(where: { $0.hasPrefix(name) }) else { return 0 }
        return line.split(whereSeparator: { $0 == " " || $0 == "\t" }).dropFirst().first.flatMap { Int($0) }
            ?? 0
    }
}
