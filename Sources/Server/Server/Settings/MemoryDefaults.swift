import BrokerRuntime
import Configuration
import CoreProperties
import Groups
import Host
import RemoteLog

/// Lowers the defaults of the large memory limits on a host or in a container that is too small for them.
package enum MemoryDefaults {
    /// Each limit may take one part in `divisor` of the memory. Together they take about half, and from 2 GiB none is lowered.
    private static let shares: [(ConfigDefinition, divisor: Int)] = [
        (NetworkProperties.queuedMaxRequestBytes.definition, 8),
        (GroupProperties.offsetsMemoryMaxBytes.definition, 4),
        (LogProperties.cleanerDedupeBufferSize.definition, 8),
        (TieringProperties.cacheBytes.definition, 16),
    ]
    private static let bytesMin = 1 << 20

    /// Leaves the properties that the operator has set unchanged.
    package static func apply(to settings: inout BrokerSettings, memoryBytes: Int) {
        for (property, divisor) in shares where settings.broker.properties[property.name] == nil {
            let bytes = max(bytesMin, memoryBytes / divisor)
            guard let standard = property.defaultValue.flatMap({ Int($0) }),
                bytes < standard
            else { continue }
            settings.broker.properties[property.name] = String(bytes)
            if property.name == NetworkProperties.queuedMaxRequestBytes.name {
                settings.reactor.requestMemoryBytes = bytes
            }
        }
    }
}
