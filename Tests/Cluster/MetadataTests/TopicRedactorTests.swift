import Metadata
import Testing
import Vocabulary

struct TopicRedactorTests {
    private let redactor: TopicRedactor

    init() {
        let records: [MetadataRecord] = ["pay", "pay-1", "pay.eu", "open", "open-2"].enumerated().map {
            .topicCreated(TopicID(high: 1, low: UInt64($0 + 2)), name: $1, at: 0)
        }
        redactor = TopicRedactor(ClusterImage(snapshot: records, at: 0)) { $0 == "open" || $0 == "pay-1" }
    }

    @Test(arguments: [
        ("Topic pay is late.", "Topic <hidden> is late."),
        ("pay-0, open-0 and pay.eu-12.", "<hidden>-0, open-0 and <hidden>-12."),
        ("It lacks pay.", "It lacks <hidden>."),
        (
            "Run 'topic trim pay.eu' in /data/pay-3/0.log",
            "Run 'topic trim <hidden>' in /data/<hidden>-3/0.log"
        ),
        // The longest name counts.
        ("pay-1-0 and open-2-0", "pay-1-0 and <hidden>-0"),
        ("payments, repay and pay-day are no topics ✓", "payments, repay and pay-day are no topics ✓"),
    ])
    func `a message loses only the names of denied topics`(text: String, expected: String) {
        #expect(redactor.text(text) == expected)
    }

    @Test func `a directory loses the name of a denied topic that no longer exists`() {
        #expect(
            redactor.partitionDirectory("/a-1/gone-1-0.5.17-truncated") == "/a-1/<hidden>-0.5.17-truncated")
        #expect(redactor.partitionDirectory("/data/open-0.5.17-truncated") == "/data/open-0.5.17-truncated")
    }
}
