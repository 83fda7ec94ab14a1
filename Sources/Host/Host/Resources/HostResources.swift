import CLinux
import Glibc

/// The CPUs and memory that this process may use, which in a container are less than the machine has.
package struct HostResources: Sendable, Equatable {
    package let cpus: Int
    package let memoryBytes: Int
    /// The default of `memory.budget.bytes`. A machine also runs other programs, and needs its page cache.
    package let memoryBudgetBytes: Int

    /// Read once: thread counts and buffer limits do not change while the process runs.
    package static let current = HostResources(
        affinityCPUs: Int(nt_affinity_cpus()),
        physicalBytes: sysconf(Int32(_SC_PHYS_PAGES)) * sysconf(Int32(_SC_PAGESIZE)),
        groups: ControlGroups(read: contents))

    /// - Parameter affinityCPUs: the size of the affinity mask, which also reflects a cpuset.
    package init(affinityCPUs: Int, physicalBytes: Int, groups: ControlGroups) {
        cpus = max(1, min(affinityCPUs, groups.cpus ?? .max))
        memoryBytes = min(physicalBytes > 0 ? physicalBytes : .max, groups.memoryBytes ?? .max)
        memoryBudgetBytes = memoryBytes == groups.memoryBytes ? memoryBytes : memoryBytes / 2
    }

    static func contents(of path: String) -> String? {
        let descriptor = nt_open_read_only(path)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 4096)
        while true {
            let count = read(descriptor, &chunk, chunk.count)
            if count == 0 { return String(decoding: bytes, as: UTF8.self) }
            if count > 0 { bytes += chunk[..<count] } else if errno != EINTR { return nil }
        }
    }
}
