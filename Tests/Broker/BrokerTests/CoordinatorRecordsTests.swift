import Coordinators
import Messages
import Testing

@testable import CoordinatorRuntime

struct CoordinatorRecordsTests {
    @Test func `a run of records for one group names it once`() {
        let records = ["a", "a", "ab", "a", "", "", "b"].enumerated().map { partition, group in
            CoordinatorRecord(
                OffsetCommitKey.recordType,
                OffsetCommitKey(group: group, topic: "t", partition: Int32(partition)),
                nil)
        }
        #expect(records.names == ["a", "ab", "a", "", "b"])
    }
}
