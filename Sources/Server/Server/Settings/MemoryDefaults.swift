import BrokerRuntime
import Configuration
import CoreProperties
import Host
import Metadata
package import Vocabulary

/// Lowers the defaults of the memory limits to their shares of the budget.
package enum MemoryDefaults {
    private static let bytesMin: Int = 1 << 20

    /// Leaves the properties that the operator has set unchanged.
    package static func apply(_ budget: MemoryBudget, to settings: inout BrokerSettings) {
        (settings.broker.memoryBudget, settings.reactor.memoryBudget) = (budget, budget)
        if settings.configured[LogProperties.tailMaxBytes.name] == nil {
            settings.broker.tailBytesMax = min(settings.broker.tailBytesMax, budget[.writeBuffers])
        }
        for property in settings.broker.catalogues.broker.definitions.values {
            guard let purpose = property.memory, settings.configured[property.name] == nil else { continue }
            let bytes: Int = max(bytesMin, budget[purpose])
            guard let standard = property.defaultValue.flatMap({ Int($0) }), bytes < standard else {
                continue
            }
            settings.broker.properties[property.name] = String(bytes)
            if purpose == .requests { settings.reactor.requestMemoryBytes = bytes }
        }
    }
}
