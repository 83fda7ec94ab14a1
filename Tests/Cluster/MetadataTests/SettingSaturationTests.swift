import Configuration
import Testing

struct SettingSaturationTests {
    private let largest: String = String(Int64.max)

    @Test func `durations saturate in both directions and fit in nanoseconds`() {
        let limit: Int64 = ConfigDefinition.millisecondsMax
        let interval: Setting<Int64> = .init("interval.ms", 1, "")
        let seconds: Setting<Int64> = .init("interval.seconds", 1, "")
        #expect(interval.value(from: " \(largest) ") == limit)
        #expect(interval.value(from: String(Int64.min)) == -limit)
        #expect(seconds.value(from: largest) == limit / 1000)
        #expect(limit < Int64.max / 2_000_000)
    }

    @Test func `sizes saturate whatever their Swift type`() {
        let size: Setting<Int> = .init("size.bytes", 1, as: .long, "")
        let unset: Setting<Int64?> = .init("size.bytes", nil, "")
        #expect(size.value(from: largest) == Int(ConfigDefinition.quantityMax))
        #expect(unset.value(from: largest) == ConfigDefinition.quantityMax)
        #expect(unset.value(from: nil) == nil)
    }

    @Test func `values within the limit are exact`() {
        let interval: Setting<Int64> = .init("interval.ms", 1, "")
        let values: [Int64] = [-2, -1, 0, ConfigDefinition.millisecondsMax]
        for value in values { #expect(interval.value(from: String(value)) == value) }
    }

    @Test func `an unlimited default and topic configs are exact`() {
        let rate: Setting<Int64> = .init("rate", Int64.max, "")
        let retention: Setting<Int64> = .init("retention.ms", 1, of: .topic, "")
        #expect(rate.value(from: largest) == Int64.max)
        #expect(rate.value(from: String(Int64.max - 1)) == ConfigDefinition.quantityMax)
        #expect(retention.value(from: largest) == Int64.max)
    }
}
