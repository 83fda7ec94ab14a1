extension ConfigDefinition {
    /// About 139 years: longer than the time since 1970, and twice as much still fits in nanoseconds.
    package static let millisecondsMax: Int64 = 1 << 42
    /// 8 PiB. A thousand times as much still fits.
    package static let quantityMax: Int64 = 1 << 53

    /// Limits a 64-bit broker property, so that sums, small multiples and unit conversions cannot overflow.
    ///
    /// Two kinds of value stay exact, and their users need saturating arithmetic:
    /// - topic configs, which are compared with timestamps that clients choose from the whole range;
    /// - `Int64.max` where it is the default, because it then means "no limit".
    func saturated(_ text: String) -> String {
        guard type == .long, scope == .broker, let number = Int64(configText: text) else { return text }
        if number == Int64.max, defaultValue == String(number) { return text }
        let limit: Int64 = magnitudeMax
        return String(min(max(number, -limit), limit))
    }

    private var magnitudeMax: Int64 {
        if name.hasSuffix(".ms") { return Self.millisecondsMax }
        if name.hasSuffix(".seconds") { return Self.millisecondsMax / 1000 }
        return Self.quantityMax
    }
}
