import ClientRuntime
import Glibc

package enum Confirmation {
    package static var hasTerminal: Bool { isatty(STDIN_FILENO) == 1 }

    /// The command was typed at a terminal that would show a question. An interactive shell makes each command the
    /// leader of the foreground process group, while a script's commands stay in the script's group.
    package static var isTyped: Bool { tcgetpgrp(STDIN_FILENO) == getpid() && isatty(STDERR_FILENO) == 1 }

    /// - Throws: `ExitCode` unless the user types yes.
    package static func require(_ question: String) throws {
        // An open session blocks these signals, and Control-C must end the prompt.
        var (stops, previous) = (sigset_t(), sigset_t())
        sigemptyset(&stops)
        for signal in [SIGINT, SIGTERM] { sigaddset(&stops, signal) }
        pthread_sigmask(SIG_UNBLOCK, &stops, &previous)
        defer { pthread_sigmask(SIG_SETMASK, &previous, nil) }
        fflush(nil)
        writeAll(STDERR_FILENO, Array(TerminalLine("\(question) Type 'yes' to continue: ").text.utf8))
        guard ["yes", "y"].contains(readLine()?.lowercased()) else {
            throw Failure.failed("not confirmed; nothing was changed")
        }
    }
}
