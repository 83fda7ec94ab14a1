import CommitLog
import Metadata
import Ports
import Testing
import Vocabulary

@testable import LogMaintenance
@testable import Replicas

struct CleanerScheduleTests {
    /// The seconds at which a log that always fails is tried.
    private func attempts(failingWith error: LogError) -> [Int64] {
        let key = TopicIDPartition(topic: TopicID(high: 1, low: 1), partition: 0)
        var schedule = CleanerSchedule()
        return stride(from: Int64(0), through: 1300, by: 100).filter { second in
            let now = Instant(nanoseconds: second * 1_000_000_000)
            _ = schedule.nextTask(at: now)
            schedule.skipSurvey()
            if schedule.isQuarantined(key) { return false }
            schedule.quarantine(key, after: error, backoffMs: 100_000, at: now)
            return true
        }
    }

    @Test func `compaction is retried sooner after a full disk than after corruption`() {
        #expect(
            attempts(failingWith: .disk(DiskError(.noSpace, "write", "log"))) == [0, 100, 300, 700, 1300])
        #expect(
            attempts(failingWith: .corrupted(path: "log", offset: 0, position: 0, detail: "")) == [
                0, 600, 1200,
            ])
    }
}
