import Testing
import Vocabulary

@testable import Host
@testable import Server

struct ManyPartitionsHostTests {
    @Test func `file names behave like a dictionary`() {
        var random = SeededGenerator(seed: 1)
        var (names, model) = (FileNames(), [String: Int32]())
        for slot in 0..<2000 as Range<Int32> {
            let name = "\(Int.random(in: 0..<4, using: &random))"
            if Bool.random(using: &random) {
                #expect(names.updateValue(slot, forKey: name) == model.updateValue(slot, forKey: name))
            } else {
                (names[name], model[name]) = (nil, nil)
            }
            #expect(Set(names.values) == Set(model.values) && names.isEmpty == model.isEmpty)
            #expect((0..<4).allSatisfy { names["\($0)"] == model["\($0)"] })
        }
    }

    @Test func `the heap is trimmed once after a large topology has settled`() {
        var trimmer = HeapTrimmer()
        func isDue(_ version: UInt64, partitions: Int, at quietPeriods: Int64) -> Bool {
            let now = Instant(nanoseconds: 0).adding(milliseconds: quietPeriods * HeapTrimmer.quietMs)
            return trimmer.isDue(topologyVersion: version, partitions: partitions, at: now)
        }
        let large = HeapTrimmer.partitionsMin
        #expect((0..<3).map { isDue(1, partitions: 10, at: $0) } == [false, false, false])
        #expect((3..<6).map { isDue(2, partitions: large, at: $0) } == [false, true, false])
        #expect(
            (6..<9).map { isDue(3, partitions: 0, at: $0) } == [false, true, false], "the topics were deleted"
        )
        #expect((9..<12).map { isDue(4, partitions: 0, at: $0) } == [false, false, false])
    }
}
