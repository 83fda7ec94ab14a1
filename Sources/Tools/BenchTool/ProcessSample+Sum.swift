import BenchLoad
import CommandSupport

extension ProcessSample {
    /// All of them together; nil for none.
    /// - Throws: `ExitCode` after its line was printed when one does not exist.
    static func sum(of pids: [Int32]) throws -> ProcessSample? {
        let samples = try pids.map { pid in
            guard let one = ProcessSample(pid: pid) else {
                throw Failure.failed("process \(pid) not found; check --broker-pid")
            }
            return one
        }
        return ProcessSample(sumOf: samples)
    }

    init?(sumOf samples: [ProcessSample]) {
        if samples.isEmpty { return nil }
        self.init(
            cpuSeconds: samples.reduce(0) { $0 + $1.cpuSeconds },
            residentBytes: samples.reduce(0) { $0 + $1.residentBytes },
            residentBytesMax: samples.reduce(0) { $0 + $1.residentBytesMax })
    }

    /// With only the CPU time that was used after `earlier`.
    func since(_ earlier: ProcessSample?) -> ProcessSample {
        ProcessSample(
            cpuSeconds: cpuSeconds - (earlier?.cpuSeconds ?? 0), residentBytes: residentBytes,
            residentBytesMax: residentBytesMax)
    }
}
