import BrokerRuntime
import Metadata
import ObjectStores
import Ports

extension SettingsReader {
    /// Nil without tiered storage.
    mutating func objectStore(warnings: inout [LogLine]) -> StoreSettings? {
        let (url, isEnabled) = (text(TieringConfig.url) ?? "", isOn(TieringConfig.systemEnable))
        // Only a warning, because earlier releases started with the switch alone.
        if isEnabled == url.isEmpty {
            warnings.append(
                LogLine(
                    .warning,
                    "Tiered storage is off: it needs both \(TieringConfig.systemEnable)=true and \(TieringConfig.url)."
                ))
        }
        guard isEnabled, !url.isEmpty else { return nil }
        do {
            return try StoreSettings(
                url: url, property: { text($0) }, environment: ContainerEnvironment.processVariables)
        } catch {
            add(TieringConfig.url, error.description)
            return nil
        }
    }
}
