import BenchLoad
import CommandSupport

extension ProcessSample {
    /// All of them together; nil for none.
    /// - Throws: `ExitCode` after its line was printed when one does not exist.
    static func sum(of pids: [Int32]) throws -> ProcessSample? {
        if pids.isEmpty { return nil }
        var sum = ProcessSample(cpuSeconds: 0, residentBytes: 0, residentBytesMax: 0)
        for pid in pids {
            guard let one = ProcessSample(pid: pid) else {
                throw Failure.failed("process \(pid) not found; check --broker-pid")
            }
            sum = ProcessSample(
                cpuSeconds: sum.cpuSeconds + one.cpuSeconds,
                residentBytes: sum.residentBytes + one.residentBytes,
                residentBytesMax: sum.residentBytesMax + one.residentBytesMax)
        }
        return sum
    }
}
