import Metadata
import Testing
import Vocabulary

@testable import Simulation

struct PackedDeletionTests {
    @Test func `only a trim of recent records costs a partition its packs`() throws {
        let site = try ScriptedCluster()
        try site.create("t", [[1]], backedUp)
        func write(points: Int) throws -> Int {
            try (0..<points).count { _ in
                try site.write("t", ["v"])
                try site.awaitPoint()
                return site.cluster.remoteLog(of: TopicPartition(topic: "t", partition: 0))?.manifest?.tail
                    != nil
            }
        }
        _ = try write(points: 20)
        let erased = site.cluster.newestImage?.remote.erasedPacks
        try site.trim("t", before: 2)
        #expect(site.cluster.newestImage?.remote.erasedPacks == erased)
        #expect(try write(points: 2) > 0)
        try site.trim("t", before: 22)
        #expect(site.cluster.newestImage?.remote.erasedPacks != erased)
        #expect(try write(points: 2) == 0)
    }
}
