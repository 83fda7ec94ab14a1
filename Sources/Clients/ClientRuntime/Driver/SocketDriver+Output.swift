package import ClientSockets
import Glibc

extension SocketDriver {
    /// Runs `turn` so that it also ends when standard output has room.
    package func awaitingOutput(_ turn: () throws -> Void) rethrows {
        _ = poller.add(STDOUT_FILENO, key: UInt64(STDOUT_FILENO), writes: true)
        defer { poller.remove(STDOUT_FILENO) }
        try turn()
    }
}
