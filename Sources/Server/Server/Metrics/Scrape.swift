import BrokerCore
import BrokerRuntime
import CLinux
import Host
import Platform
import Vocabulary

/// One request for `/metrics`, with what only the host knows.
struct Scrape {
    var isReady: Bool = false
    var connections: Int = 0
    var requestBytes: Int = 0
    var uptimeNanoseconds: Int64 = 0
    var transport: TransportNumbers = TransportNumbers()

    func page(of features: Features) -> MetricsPage {
        var page = MetricsPage()
        let now = features.broker.clock.corrected(SystemClock.now())
        page.addMetrics(of: features.broker, now: now.instant)
        for feature in features.all { feature.addMetrics(to: &page, now: now) }
        addListeners(to: &page)
        page.gauge("broker_connections", "Open connections.", connections)
        page.gauge(
            "broker_request_memory_bytes", "Memory held by requests; limited by queued.max.request.bytes.",
            requestBytes)
        page.gauge("broker_ready", "1 if /ready returns 200.", isReady ? 1 : 0)
        page.gauge("process_resident_memory_bytes", "Resident memory.", Console.residentBytes())
        page.gauge("process_open_fds", "Open file descriptors.", Console.openDescriptors())
        page.gauge("process_max_fds", "Limit on open file descriptors.", nt_raise_descriptor_limit())
        page.gauge(
            "process_uptime_seconds", "Time since the broker started.", Double(uptimeNanoseconds) / 1e9)
        page.counter(
            "process_cpu_seconds_total", "CPU time, user and system.",
            Double(nt_process_cpu_nanoseconds()) / 1e9)
        return page
    }

    private func addListeners(to page: inout MetricsPage) {
        func tls(
            _ kind: MetricsPage.Kind, _ name: String, _ help: String,
            _ value: (ListenerTLS.Numbers) -> UInt64?
        ) {
            page.add(kind, name, help, by: "listener", transport.tls.compactMapValues(value))
        }
        tls(
            .gauge, "broker_tls_certificate_expiry_timestamp_seconds",
            "Unix time at which a listener's certificate, or one of its issuers, expires."
        ) { $0.expiresAtMs.map { UInt64(clamping: $0 / 1000) } }
        tls(
            .counter, "broker_tls_handshakes_total", "TLS handshakes that a listener completed.", \.handshakes
        )
        tls(
            .counter, "broker_tls_handshake_failures_total",
            "TLS handshakes on a listener that failed or timed out.", \.handshakeFailures)
        tls(
            .counter, "broker_tls_reload_failures_total",
            "Changes of TLS files or settings that could not be applied.", \.reloadFailures)
        page.add(
            .counter, "broker_accept_throttle_seconds_total",
            "Time that a listener paused for max.connection.creation.rate.", by: "listener",
            transport.rates.pausedMsByListener.mapValues { Double($0) / 1000 })
        page.add(
            .counter, "broker_connections_throttled_total",
            "Connections closed for an address's connection_creation_rate. Addresses after the first \(ConnectionRates.labelsMax) count as other.",
            by: "ip", transport.rates.rejectedByAddress)
    }
}
