import Assembly
import BrokerRuntime
import Configuration
import Host
import Metadata

/// Lowers the defaults of the large memory limits on a host or in a container that is too small for them.
package enum MemoryDefaults {
    /// Each limit may take one part in `divisor` of the memory. Together they take about half, and from 2 GiB none is lowered.
    private static let shares = [
        (name: "queued.max.request.bytes", divisor: 8),
        (name: "offsets.memory.max.bytes", divisor: 4),
        (name: "log.cleaner.dedupe.buffer.size", divisor: 8),
        (name: "remote.storage.cache.bytes", divisor: 16),
    ]
    private static let bytesMin = 1 << 20

    /// Leaves the properties that the operator has set unchanged.
    package static func apply(to settings: inout BrokerSettings, memoryBytes: Int) {
        for (name, divisor) in shares where settings.broker.properties[name] == nil {
            let bytes = max(bytesMin, memoryBytes / divisor)
            guard let standard = ConfigCatalogue.broker[name]?.defaultValue.flatMap({ Int($0) }),
                bytes < standard
            else { continue }
            settings.broker.properties[name] = String(bytes)
            if name == "queued.max.request.bytes" { settings.reactor.requestMemoryBytes = bytes }
        }
    }
}
