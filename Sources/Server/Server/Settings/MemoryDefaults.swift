import BrokerRuntime
import Configuration
import CoreProperties
import Host
import Metadata

/// Lowers the defaults of the large memory limits on a host or in a container that is too small for them.
/// Together they take about half of the memory, and from 2 GiB none is lowered.
package enum MemoryDefaults {
    private static let bytesMin = 1 << 20

    /// Leaves the properties that the operator has set unchanged.
    package static func apply(to settings: inout BrokerSettings, memoryBytes: Int) {
        for property in settings.broker.catalogues.broker.definitions.values {
            guard let divisor = property.memoryDivisor, settings.broker.properties[property.name] == nil
            else { continue }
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
