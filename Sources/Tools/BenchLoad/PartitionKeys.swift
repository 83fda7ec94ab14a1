import Client

/// The keys that hash to each partition. All producers of a run share one instance.
final class PartitionKeys {
    /// Limits the start time.
    private static let keysMax = 1_000_000

    private let keyCount: Int
    private var byPartitionCount: [Int: [[Int]]] = [:]

    init(keyCount: Int) { self.keyCount = min(keyCount, Self.keysMax) }

    /// Key numbers by partition.
    func numbers(partitionCount: Int) -> [[Int]] {
        if let known = byPartitionCount[partitionCount] { return known }
        var numbers = [[Int]](repeating: [], count: partitionCount)
        var key = ProducePlan.key(0)
        for number in 0..<keyCount {
            ProducePlan.setKey(number, in: &key, at: 0)
            numbers[Int(partition(ofKey: key, count: partitionCount))].append(number)
        }
        byPartitionCount[partitionCount] = numbers
        return numbers
    }
}
