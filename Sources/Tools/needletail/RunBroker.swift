import BrokerRuntime
import ClientRuntime
import CommandSupport
import Glibc
import Host
import Logging
import NodeSetup
import Platform
import Server
import Synchronization
import Vocabulary

/// EX_CONFIG, after which the systemd unit does not restart the broker.
private let lockedOutExitCode: Int32 = 78

/// Runs a broker until it is told to stop.
func runBroker(
    _ properties: Properties, _ options: LoggingOptions, formats: Bool, upgradesData: Bool = false,
    mayMove: Bool = false, application: DevApplication? = nil
) -> Never {
    let signals = StopSignals()  // Before any other thread starts.
    let sink = LogSink(format: options.format)
    let threshold = LogThreshold(options.logLevel.level, reportingTo: sink)
    let audit = openAuditLog(properties, format: options.format)
    let logger = Logger(label: "needletail") { _ in AuditLogHandler(sink, threshold: threshold, audit: audit)
    }
    #if DEBUG
        logger.warning(
            "This is a debug build, which is not for measuring or production. Build with -c release.")
    #endif
    ThreadStarter.install(logger: logger)
    let running = Mutex<Node?>(nil)
    let code = Atomic(EXIT_SUCCESS)
    let failureCode: @Sendable () -> Int32 = {
        running.withLock { $0?.broker.quorum.isLockedOut } == true ? lockedOutExitCode : EXIT_FAILURE
    }
    let service = ServiceNotifier(logger: logger)
    service?.starting { startStatus(of: running.withLock { $0 }) }
    warnWhileOpening(logger) { running.withLock { $0 == nil } }
    // A start may take long, since it reads logs and waits for the others of its quorum. It must be stoppable meanwhile.
    let starter = HostThread("starter") {
        do throws(SettingsProblems) {
            let (node, hasIdentity) = try NodeStarter(
                properties: properties, formats: formats, upgradesData: upgradesData, mayMove: mayMove,
                logger: logger
            ) { node in
                if let node { threshold.attach(to: node.broker.rootLogger) }
                running.withLock { $0 = node }
            }.start()
            guard try node.waitUntilReady() else { return }
            if hasIdentity { IdentityKeeper.awaitEnrollment(of: node) }
            // A script that waits for this line can then read what recovery has logged.
            sink.flush()
            if application?.apply(after: node.readyLine) == false {
                code.store(EXIT_FAILURE, ordering: .relaxed)
                kill(getpid(), SIGTERM)
                return
            }
            writeLine(
                (JournalStream(STDOUT_FILENO)?.prefix(for: .info) ?? "") + node.readyLine, to: STDOUT_FILENO)
            service?.ready(status: node.readyLine)
            guard let why = node.waitForFailure() else { return }
            service?.stopping(status: "Failed: \(why)")
            sink.flush()
            writeLine("needletail: \(why)", to: STDERR_FILENO)
            code.store(failureCode(), ordering: .relaxed)
            kill(getpid(), SIGTERM)
        } catch {
            service?.stopping(
                status: "Failed to start: \(error.problems.map { "\($0)" }.joined(separator: "; "))")
            sink.flush()
            for problem in error.problems { writeLine("needletail: \(problem)", to: STDERR_FILENO) }
            // Exit handlers would free OpenSSL's state under the threads that have started.
            fflush(nil)
            _exit(failureCode())
        }
    }
    signals.waitAndStop {
        service?.stopping(status: "Shutting down.")
        // One that is still in the making has answered nobody: it needs no end.
        guard let node = running.withLock({ $0 }) else { return }
        if !node.stop() { code.store(failureCode(), ordering: .relaxed) }
        _ = starter.join(by: SystemClock.instant().adding(milliseconds: 1000))
    }
    sink.flush()
    audit?.flush()
    _exit(code.load(ordering: .relaxed))  // Whatever other threads are at.
}

/// Nothing else is logged while a call to a frozen file system blocks the start.
private func warnWhileOpening(_ logger: Logger, _ isOpening: @escaping @Sendable () -> Bool) {
    HostThread("start-watch") {
        sleep(10)
        while isOpening() {
            logger.warning("The log directories are still being opened; check that none is frozen or hung.")
            sleep(60)
        }
    }.detach()
}

private func startStatus(of node: Node?) -> String {
    guard let quorum = node?.broker.quorum else { return "Opening the log directories." }
    if !quorum.hasQuorum { return "Waiting for a quorum." }
    return quorum.isCatchingUp
        ? "Catching up with the metadata log." : "Recovering logs and joining the cluster."
}

private func openAuditLog(_ properties: Properties, format: LogFormat) -> LogSink? {
    guard let path = properties["audit.log.file"], !path.isEmpty else { return nil }
    if let sink = LogSink.appending(to: path, format: format) { return sink }
    _ = failure(
        "audit.log.file: cannot open \(path): \(String(cString: strerror(errno))); create its directory or choose another file"
    )
    exit(EXIT_FAILURE)
}
