import Admin
@testable import BenchLoad
import Testing

struct MountEntryTests {
    private func mount(_ id: Int) -> MountEntry? {
        MountEntry(
            descriptorInfo: "pos:\t0\nflags:\t02300000\nmnt_id:\t\(id)\nino:\t2\n",
            mountInfo: """
                250 25 0:22 / /mnt/a\\040-\\040b rw shared:2 master:1 - tmpfs none rw,size=1024k
                25 1 254:0 / / rw,relatime - ext4 /dev/vda rw
                26 25 0:23 / /cut rw -
                """)
    }

    @Test func aDescriptorSelectsItsMount() throws {
        let disk = try #require(mount(25))
        #expect(disk.type == "ext4" && disk.source == "/dev/vda" && !disk.isInMemory)
        #expect(mount(250)?.isInMemory == true)
    }

    @Test func aMissingOrIncompleteLineGivesNoMount() {
        #expect(mount(2) == nil)
        #expect(mount(26) == nil)
    }
}
