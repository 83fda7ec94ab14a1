import Admin
import BrokerRuntime
import Client
import Configuration
import HTTPServing
import JSONValues
import Messages
import Metadata
import Server
import Shares
import Vocabulary

/// Lists and redrives the dead letters of a share group.
struct DeadLetterEndpoints {
    /// A chunk is one batch for each partition, and the most that a failed request can repeat.
    private static let chunkBytes: Int = 64 << 10

    private let call: APICall
    private let queue: QueueViews.Details
    private let topic: String

    init(_ call: APICall) throws {
        (self.call, queue) = (call, try QueueViews(call: call).named())
        let configured = try ConfigEndpoints(call: call).value(
            of: QueueProperties.deadLetterTopic.name, AdminRequests.groupResource, queue.group.name,
            about: "the configuration of group \(queue.group.name)")
        topic = ConfigDefinition.trimmed(configured ?? "")
        if topic.isEmpty {
            throw APIError(
                404, "NO_DEAD_LETTER_TOPIC",
                "The group has no \(QueueProperties.deadLetterTopic.name), so it drops the tasks that it gives up. "
                    + "'needletail queue create' sets one up.")
        }
    }

    func list() throws -> JSON {
        let progress = RedrivePosition.group(of: queue.group.name)
        let stored =
            call.allows(Access(.describe, group: progress))
            ? try GroupQueries(call: call).committedOffsets(of: [progress])[progress.exact] : nil
        let letters = DeadLetterJSON(group: queue.group.name, position: try? stored?.get())
        var browser = try RecordBrowser(call, topic: topic, deadLetters: letters)
        return try browser.read().adding(["deadLetterTopic": .string(topic)])
    }

    func redrive() throws -> HTTPServer.Answer {
        var options = Redrive.Options()
        options.countMax = Int(call.body["count"]?.integer ?? .max)
        options.isDryRun = call.body["dryRun"]?.isTrue == true
        options.allowsCompacted = call.body["allowCompacted"]?.isTrue == true
        options.pendingBytesMax = Self.chunkBytes
        let session = RedriveSession(call, from: topic)
        let redrive = Redrive(
            of: queue.group.name, reading: queue.partitions.map(\.place), options, in: session)
        var failure: APIError?
        do { try redrive.run() } catch let error as RedriveError {
            failure = explain(error)
        } catch let error as APIError {
            failure = error
        }
        // A denied request has stored nothing.
        let isDenied = failure?.status == 403 && redrive.redrivenCount == 0
        if let warning = redrive.repeatWarning, !isDenied { session.warn(warning) }
        let hasReport = redrive.redrivenCount + redrive.skippedCount + session.warnings.count > 0
        if let failure, options.isDryRun || !hasReport { throw failure }

        let limit = redrive.redrivenCount >= options.countMax ? "count" : "budget"
        let report: JSON = [
            "deadLetterTopic": .string(topic), "dryRun": .bool(options.isDryRun),
            "redriven": .of(redrive.redrivenCount), "repeated": .of(redrive.repeatedCount),
            "skipped": .array(session.skipped), "warnings": .array(session.warnings.map(JSON.string)),
            "stoppedBy": .string(failure != nil ? "error" : redrive.hasMore ? limit : "end"),
        ]
        if let failure { return .json(report.adding(["error": failure.json]), status: 422) }
        if options.isDryRun || redrive.skippedCount == 0 { return .json(report) }
        return .incomplete(
            report, "Some letters were not redriven; see skipped. Later redrives continue after them.")
    }

    private func explain(_ error: RedriveError) -> APIError {
        switch error {
        case .busy, .overtaken:
            APIError(
                409, "REDRIVE_IN_PROGRESS",
                "Another redrive of this group is running. Retry when it has ended; "
                    + "the lock of one that was killed expires with its session, by default after 45 s.")
        case .positionNotStored(let code):
            APIError(code, about: "the position in group \(RedrivePosition.group(of: queue.group.name))")
        case .offsetGone(let place, let offset):
            APIError(409, "OFFSET_OUT_OF_RANGE", "Partition \(place) no longer has offset \(offset). Retry.")
        case .compacted(let topic):
            APIError(
                409, "TOPIC_COMPACTED",
                "Topic \(topic) is compacted, so a redriven task would replace its key's newer value. "
                    + "Allow compacted topics (allowCompacted) to proceed.")
        case .compactionUnknown(let topic):
            APIError(
                403, ErrorCode.topicAuthorizationFailed.name,
                "Checking whether topic \(topic) is compacted needs DESCRIBE_CONFIGS on it. "
                    + "Allow compacted topics (allowCompacted) to skip the check.")
        }
    }
}
