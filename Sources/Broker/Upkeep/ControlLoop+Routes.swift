import Loops
import Metadata
import Serving
import Vocabulary

extension ControlLoop {
    /// Says so when requests should be passed on to other brokers (`request.forwarding`) and there is no way to them.
    func checkRoutes() {
        let routes = PeerRoutes(image, broker.config)
        let brokers = routes.unreachable()
        if brokers == unreachable { return }
        unreachable = brokers
        if brokers.isEmpty { return }
        let names = brokers.map(\.description).joined(separator: ",")
        log(
            .warning, "Several brokers advertise the same address and cannot forward requests to each other.",
            [("broker.ids", names), ("reason", PeerRoutes.advice("brokers \(names)"))])
    }
}
