import BrokerRuntime
import Host
import Server
import Testing
import Vocabulary

@Suite struct HostResourcesTests {
    private static let gib = 1 << 30
    private static let version2 =
        "35 24 0:30 / /sys/fs/cgroup rw,nosuid shared:9 - cgroup2 cgroup2 rw,nsdelegate\n"

    private func limits(mounts: String, groups: String, _ files: [String: String]) -> ControlGroups {
        let all = files.merging(["/proc/self/mountinfo": mounts, "/proc/self/cgroup": groups]) { $1 }
        return ControlGroups { all[$0] }
    }

    @Test func theLowestLimitOfNestedVersion2GroupsApplies() {
        let found = limits(
            mounts: Self.version2, groups: "0::/pods/pod:1/broker\n",
            [
                "/sys/fs/cgroup/pods/cpu.max": "250000 100000\n",
                "/sys/fs/cgroup/pods/memory.max": "4000\n",
                "/sys/fs/cgroup/pods/pod:1/cpu.max": "800000 100000\n",
                "/sys/fs/cgroup/pods/pod:1/memory.high": "3000\n",
                "/sys/fs/cgroup/pods/pod:1/broker/cpu.max": "max 100000\n",
                "/sys/fs/cgroup/pods/pod:1/broker/memory.max": "max\n",
                "/sys/fs/cgroup/other/cpu.max": "1000 100000\n",
            ])
        #expect(found.cpus == 3)
        #expect(found.memoryBytes == 3000)
    }

    @Test func aCgroupNamespaceHasItsLimitsAtTheMountPoint() {
        let files = ["/sys/fs/cgroup/cpu.max": "50000 100000\n", "/sys/fs/cgroup/memory.max": "1000\n"]
        let inside = limits(mounts: Self.version2, groups: "0::/\n", files)
        #expect(inside.cpus == 1 && inside.memoryBytes == 1000)
        let outside = limits(mounts: Self.version2, groups: "0::/../other\n", files)
        #expect(outside.cpus == nil && outside.memoryBytes == nil)
    }

    @Test func version1MountsMayStartAtTheContainersGroup() {
        let found = limits(
            mounts: """
                1 0 0:1 /docker/a /cg/cpu,cpuacct ro - cgroup cgroup rw,cpu,cpuacct
                2 0 0:2 /docker/a /cg/the\\040memory ro master:3 - cgroup cgroup rw,memory
                3 0 0:2 /docker/ab /cg/other ro - cgroup cgroup rw,memory
                """,
            groups: "5:memory:/docker/a/inner\n3:cpu,cpuacct:/docker/a\n0::/\n",
            [
                "/cg/cpu,cpuacct/cpu.cfs_quota_us": "400000\n",
                "/cg/cpu,cpuacct/cpu.cfs_period_us": "100000\n",
                "/cg/the memory/memory.limit_in_bytes": "9000\n",
                "/cg/the memory/inner/memory.limit_in_bytes": "9223372036854771712\n",
                "/cg/the memory/inner/memory.stat": "cache 1\nhierarchical_memory_limit 7000\n",
                "/cg/other/memory.limit_in_bytes": "1\n",
            ])
        #expect(found.cpus == 4)
        #expect(found.memoryBytes == 7000)
    }

    @Test(arguments: ["", "max", "max 100000", "-1 100000", "0 0", "-5", "text", "99999999999999999999999 1"])
    func absentAndMalformedLimitsAreIgnored(text: String) {
        let found = limits(
            mounts: "- cgroup2\n\n" + Self.version2, groups: "x\n0::/\n",
            ["/sys/fs/cgroup/cpu.max": text, "/sys/fs/cgroup/memory.max": text])
        #expect(found.cpus == nil && found.memoryBytes == nil)
    }

    @Test func theMachineAndTheGroupsBothLimit() {
        let groups = limits(
            mounts: Self.version2, groups: "0::/\n",
            ["/sys/fs/cgroup/cpu.max": "400000 100000\n", "/sys/fs/cgroup/memory.max": "1000\n"])
        let large = HostResources(affinityCPUs: 64, physicalBytes: Self.gib, groups: groups)
        #expect(large.cpus == 4 && large.memoryBytes == 1000)
        let small = HostResources(affinityCPUs: 2, physicalBytes: 500, groups: groups)
        #expect(small.cpus == 2 && small.memoryBytes == 500)
        #expect(small.memoryBudgetBytes == 250 && large.memoryBudgetBytes == large.memoryBytes)
    }

    @Test func littleMemoryLowersOnlyTheLimitsThatAreNotSet() throws {
        var settings = try BrokerSettings(
            Properties(parsing: "node.id=1\nlog.cleaner.dedupe.buffer.size=200000000", source: "test"))
        let configured = settings.broker.properties
        MemoryDefaults.apply(MemoryBudget(bytes: 8 * Self.gib), to: &settings)
        #expect(settings.broker.properties == configured)
        MemoryDefaults.apply(MemoryBudget(bytes: 256 << 20), to: &settings)
        #expect(settings.reactor.requestMemoryBytes == 32 << 20)
        #expect(settings.broker.properties["offsets.memory.max.bytes"] == String(32 << 20))
        #expect(settings.broker.properties["log.cleaner.dedupe.buffer.size"] == "200000000")
    }
}
