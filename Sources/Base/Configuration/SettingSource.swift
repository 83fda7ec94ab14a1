/// A place where properties are set, such as the configuration file.
package protocol SettingSource {
    /// Nil if the property is not set.
    func text(of definition: ConfigDefinition) -> String?
}

extension SettingSource {
    /// Parses the value on each call, so code that runs per request keeps the result.
    package subscript<Value>(setting: Setting<Value>) -> Value {
        setting.value(from: text(of: setting.definition))
    }
}

/// Sets nothing, so every property has its default.
package struct DefaultSettings: SettingSource {
    package init() {}

    package func text(of definition: ConfigDefinition) -> String? { nil }
}
