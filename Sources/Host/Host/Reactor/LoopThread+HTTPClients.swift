import BrokerRuntime
import CLinux
import Glibc

extension LoopThread {
    /// Serves one end of a socket pair as a Kafka connection whose client the HTTP server has already identified.
    /// The HTTP API limits the number of these connections itself.
    @_optimize(none)
    func adopt(_ descriptor: Int32, ofHTTPClient origin: RequestOrigin) {
        if isFinishing { return _ = close(descriptor) }
        let broker = logic.adopt(origin, peer: origin.address, now: now)
        let connection = insert(descriptor, broker, limits: nil, memory: context.memory)
        connection.isNew = false
        if nt_epoll_add(epoll, descriptor, connection.interest, connection.key.word) != 0 { drop(connection) }
    }
}
