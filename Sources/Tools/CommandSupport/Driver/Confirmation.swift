import ClientRuntime
import Glibc

package enum Confirmation {
    package static var hasTerminal: Bool { isatty(STDIN_FILENO) == 1 }

    /// The command was typed at a terminal. An interactive shell makes each command the
    /// leader of the foreground process group, while a script's commands stay in the script's group.
    package static var isTyped: Bool {
        guard hasTerminal else { return false }
        if case let group = tcgetpgrp(STDIN_FILENO), group >= 0 { return group == getpid() }
        // Without job control, as under `su -c`, a script shares its terminal with its commands.
        var (own, parents) = (stat(), stat())
        return fstat(STDIN_FILENO, &own) == 0 && stat("/proc/\(getppid())/fd/0", &parents) == 0
            && own.st_rdev != parents.st_rdev
    }

    package static var showsErrors: Bool { isatty(STDERR_FILENO) == 1 }

    /// A person is there to answer. That is uncertain if the terminal was made for this command, as by
    /// `ssh -t` or `docker run -t`.
    package static var isAttended: Bool { isTyped && getsid(0) != getpid() }

    /// - Throws: `ExitCode` for any answer but yes.
    package static func require(_ question: String) throws {
        // An open session blocks these signals, and Control-C must end the prompt.
        var (stops, previous) = (sigset_t(), sigset_t())
        sigemptyset(&stops)
        for signal in [SIGINT, SIGTERM] { sigaddset(&stops, signal) }
        pthread_sigmask(SIG_UNBLOCK, &stops, &previous)
        defer { pthread_sigmask(SIG_SETMASK, &previous, nil) }
        fflush(nil)
        // Standard error may go to a file.
        let prompt: [UInt8] = Array(TerminalLine("\(question) Type 'yes' to continue: ").text.utf8)
        writeAll(STDERR_FILENO, prompt)
        if !showsErrors, hasTerminal { writeAll(STDIN_FILENO, prompt) }
        guard ["yes", "y"].contains(readLine()?.lowercased()) else {
            throw Failure.failed("not confirmed; nothing was changed")
        }
    }
}
