import ArgumentParser
import CLinux
import ClientRuntime
import CommandSupport
import Glibc
import Platform

/// Runs other commands of this binary, one at a time.
///
/// A process per run gives each side its own credentials, and keeps one run's memory from affecting the next.
final class ChildCommand {
    struct Outcome {
        /// The exit code, or the negated number of the signal that killed the process.
        let status: Int32
        let output: [UInt8]
    }

    private let signals: Int32 = nt_signalfd([SIGINT, SIGTERM], 2)
    private let requests: StopRequests = StopRequests()

    deinit { close(signals) }

    /// The child shares standard error.
    /// - Throws: `ExitCode` 130 after SIGINT or SIGTERM, once the child has cleaned up and ended.
    func run(_ arguments: [String]) throws -> Outcome {
        if nt_signal_next(signals) > 0 { throw ExitCode(130) }
        // An inherited SIG_IGN would discard the exit status.
        signal(SIGCHLD, SIG_DFL)
        var (reading, writing): (Int32, Int32) = (-1, -1)
        guard nt_pipe(&reading, &writing) == 0 else {
            throw Failure.failed("cannot create a pipe: \(describe(errno))")
        }
        defer { close(reading) }
        let words: [UnsafeMutablePointer<CChar>?] = (["needletail"] + arguments).map { strdup($0) }
        defer { for word in words { free(word) } }
        let pid = nt_spawn("/proc/self/exe", words.map { UnsafePointer($0) } + [nil], writing, STDERR_FILENO)
        let spawnError = errno
        close(writing)
        guard pid > 0 else { throw Failure.failed("cannot start a process: \(describe(spawnError))") }

        let (output, isInterrupted) = collect(from: reading, of: pid)
        var status: Int32 = 0
        while waitpid(pid, &status, 0) < 0, errno == EINTR {}
        let (signalNumber, code) = (status & 0x7F, status >> 8 & 0xFF)
        if isInterrupted || code == 130 { throw ExitCode(130) }
        return Outcome(status: signalNumber == 0 ? code : -signalNumber, output: output)
    }

    /// Reads until the child closes its output. It has its own process group, so signals are forwarded.
    private func collect(from pipe: Int32, of pid: Int32) -> (output: [UInt8], isInterrupted: Bool) {
        var output: [UInt8] = []
        var isInterrupted = false
        var chunk = [UInt8](repeating: 0, count: 64 << 10)
        while true {
            var waiting = [pipe, signals].map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
            poll(&waiting, 2, -1)
            if nt_signal_next(signals) > 0, requests.admitSignal() {
                kill(pid, isInterrupted ? SIGKILL : SIGINT)
                isInterrupted = true
            }
            let count = read(pipe, &chunk, chunk.count)
            if count > 0 {
                output += chunk[..<count]
            } else if count == 0 || (errno != EAGAIN && errno != EINTR) {
                return (output, isInterrupted)
            }
        }
    }
}
