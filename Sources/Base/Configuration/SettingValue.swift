/// A type that a property can have. An optional is a property without a default.
package protocol SettingValue: Sendable {
    static var configType: ConfigType { get }
    var configText: String? { get }
    init?(configText: String)
}

extension SettingValue where Self: LosslessStringConvertible {
    package var configText: String? { description }
    package init?(configText: String) { self.init(ConfigDefinition.trimmed(configText).lowercased()) }
}

extension Bool: SettingValue {
    package static var configType: ConfigType { .boolean }
}

extension Int: SettingValue {
    package static var configType: ConfigType { .int }
}

extension Int32: SettingValue {
    package static var configType: ConfigType { .int }
}

extension Int64: SettingValue {
    package static var configType: ConfigType { .long }
}

extension Double: SettingValue {
    package static var configType: ConfigType { .double }
    /// Exponents are written as in Java.
    package var configText: String? { description.uppercased().filter { $0 != "+" } }
}

extension String: SettingValue {
    package static var configType: ConfigType { .string }
    package init?(configText: String) { self = configText }
}

extension [String]: SettingValue {
    package static var configType: ConfigType { .list }
    package var configText: String? { joined(separator: ",") }
    package init?(configText: String) { self = ConfigDefinition.list(configText) }
}

extension Optional: SettingValue where Wrapped: SettingValue {
    package static var configType: ConfigType { Wrapped.configType }
    package var configText: String? { flatMap { $0.configText } }
    package init?(configText: String) { self = Wrapped(configText: configText) }
}
