/// Lets equal arrays share one allocation. Many partitions have the same replicas, directories and ISR.
struct ArrayPool<Element: Hashable & Sendable>: Sendable {
    /// A full pool starts again, so that it forgets the lists of brokers that are gone.
    private static var countMax: Int { 1024 }

    private var arrays: Set<[Element]> = []

    mutating func share(_ array: [Element]) -> [Element] {
        // Unlike `insert`, a lookup does not copy a set that an older image still holds.
        if let index = arrays.firstIndex(of: array) { return arrays[index] }
        if arrays.count == Self.countMax { arrays = [] }
        arrays.insert(array)
        return array
    }
}
