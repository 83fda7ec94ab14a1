import Admin
import ArgumentParser
import BackupAdmin
import Client
import ClientRuntime
import CommandSupport
import Vocabulary

/// The options that choose a restore point.
struct PointOptions: ParsableArguments {
    @Option(help: ArgumentHelp("The original's remote.storage.url.", valueName: "url")) var from: String?
    @Option(
        help: ArgumentHelp("The cluster to restore, if several have written to that URL.", valueName: "id"))
    var history: String?
    @Option(
        help: ArgumentHelp(
            "Use the last restore point up to this time: ISO 8601, Unix milliseconds, or an age such as ago:2h.",
            valueName: "time"),
        transform: PastTime.parse)
    var at: Int64?

    func validate() throws {
        if let history, UUID128(history) == nil {
            throw ValidationError("--history takes an id of 22 characters.")
        }
        if from?.isEmpty == true { throw ValidationError("--from takes a URL, such as s3://bucket/prefix.") }
    }

    func points(_ session: AdminSession) -> RestorePoints {
        RestorePoints(session, at: from, history: history.flatMap { UUID128($0) })
    }
}

extension AdminSession {
    /// For requests that read much of a bucket. A cluster that cannot be reached still fails after the usual time.
    static func patient(_ connection: ConnectionOptions) throws -> AdminSession {
        _ = try AdminSession(connection).refresh()
        var patient = connection
        if patient.requestTimeout == ConnectionOptions.defaultTimeoutMs { patient.requestTimeout = 600_000 }
        return try AdminSession(patient)
    }
}

/// Turns the errors of `BackupAdmin` into a command's failure.
func explainingBackupErrors<Value>(
    needs: String = "alter and cluster-action on the cluster", _ body: () throws -> Value
) throws -> Value {
    do { return try body() } catch let error as BackupError {
        throw Failure.failed(error.description)
    } catch let error as ResourceError {
        throw Failure.failed("\(error.resource): \(brokerProblem(error.code, error.message, needs: needs))")
    } catch ClientError.broker(let code, let message?) where !code.isAuthorizationFailure {
        throw Failure.failed(message)
    } catch ClientError.unsupported {
        throw Failure.failed(
            "the broker is too old for this command, or is not Needletail. Upgrade all brokers; until then, 'cluster restore --from URL --dry-run' shows the newest restore point"
        )
    } catch let error as ClientError {
        throw Failure.failed(error.explained(needs: needs))
    }
}

/// Writes a line to standard error now and then, for a command that takes long.
struct ProgressLines {
    private static let intervalMs: Int64 = 2000

    private var lastAt: Instant = now()

    mutating func report(_ line: @autoclosure () -> String) {
        guard now().milliseconds(since: lastAt) >= Self.intervalMs else { return }
        lastAt = now()
        complain(line())
    }
}

/// `2026-01-01T12:00:00.250Z`, which `--at` accepts.
func exactTimeText(_ milliseconds: Int64) -> String {
    let words = utcText(milliseconds: milliseconds).split(separator: " ")
    return "\(words[0])T\(words[1]).\(String(1000 + milliseconds % 1000).dropFirst())Z"
}
