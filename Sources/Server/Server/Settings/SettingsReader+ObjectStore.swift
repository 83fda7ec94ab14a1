import BrokerRuntime
import Configuration
import CoreProperties
import ObjectStores
import Ports
import StoreConfiguration

extension SettingsReader {
    /// Nil without tiered storage.
    mutating func objectStore(warnings: inout [LogLine]) -> StoreSettings? {
        let url: String = self[NodeProperties.remoteStorageURL] ?? ""
        let enable: Setting<Bool> = NodeProperties.remoteStorageEnable
        let isEnabled: Bool = hasProperty(enable.name) ? self[enable] : !url.isEmpty
        // Only a warning, because earlier releases started with the switch alone.
        if isEnabled == url.isEmpty {
            warnings.append(
                LogLine(
                    .warning,
                    "Tiered storage is off: it needs \(NodeProperties.remoteStorageURL.name), without \(enable.name)=false."
                ))
        }
        guard isEnabled, !url.isEmpty else { return nil }
        do {
            return try StoreSettings(
                url: url, timeoutMs: self[S3Properties.requestTimeoutMs], property: { text($0) },
                environment: ContainerEnvironment.processVariables)
        } catch {
            add(NodeProperties.remoteStorageURL.name, error.description)
            return nil
        }
    }
}
